package relay

import "github.com/outrider-dev/outrider/sink"

// failureHistory remembers, by row, the failures that count no attempt and that the store
// therefore does not record. They distinguish a bad message or target from an outage.
type failureHistory struct {
	breakerUnknowns int // Breaker.Unknowns
	streaks         map[string]failureStreak
	hangs           map[string]hangStreak
}

// maxHistory limits the rows in each history. A full history is cleared.
const maxHistory = 20_000

// failureStreak describes the consecutive attempts at a message that were not sent, were
// throttled or got no response.
type failureStreak struct {
	count      int
	delivered  uint64 // the destination's deliveries at the last one
	unanswered bool   // the last one got no response
	bypassed   bool   // the one before got no response, and another message was delivered in between
	isolated   bool   // another message was delivered since the first one began
}

// hangStreak describes the hung calls that contained a message.
type hangStreak struct {
	count     int
	delivered uint64 // the destination's deliveries at the last one
	alone     bool   // one of them had no other message
}

func newFailureHistory(breakerUnknowns int) *failureHistory {
	return &failureHistory{breakerUnknowns: breakerUnknowns, streaks: map[string]failureStreak{}, hangs: map[string]hangStreak{}}
}

func (h *failureHistory) empty() bool { return len(h.streaks)+len(h.hangs) == 0 }

func (h *failureHistory) hasStreaks() bool { return len(h.streaks) > 0 }

// streak returns the zero value for a row without failures.
func (h *failureHistory) streak(row string) failureStreak { return h.streaks[row] }

func (h *failureHistory) endStreak(row string) { delete(h.streaks, row) }

func (h *failureHistory) endAllStreaks() { clear(h.streaks) }

// attempt is a result with its context.
type attempt struct {
	row             string
	result          *sink.Result
	counted         bool   // the message has counted attempts
	deliveredBefore uint64 // the destination's deliveries when the call began
	delivered       uint64 // and now
}

// record adds an attempt, and counts in t how it relates to the message's earlier attempts.
func (h *failureHistory) record(a attempt, t *tally) {
	r := a.result
	prev, known := h.streaks[a.row]
	switch {
	case r.Status == sink.NotSent && r.Class == sink.ClassHeld:
		if known { // the sink still waits for the result of the previous attempt
			prev.count++
			h.streaks[a.row] = prev
		}
		return
	case !unavailable(r) && r.Status != sink.Unknown && r.Status != sink.NotSent:
		if known && r.Status == sink.Delivered {
			t.recovered++
		}
		h.endStreak(a.row)
		return
	}
	bypassed := known && a.delivered > prev.delivered
	if bypassed {
		t.bypassed++
	}
	if known {
		t.repeated++
	} else if len(h.streaks) >= maxHistory {
		h.endAllStreaks()
	}
	next := failureStreak{
		count: prev.count + 1, delivered: a.delivered, unanswered: r.Status == sink.Unknown,
		bypassed: bypassed && prev.unanswered,
		isolated: prev.isolated || bypassed || a.delivered > a.deliveredBefore || a.counted,
	}
	h.streaks[a.row] = next
	if next.unanswered && next.isolated && !r.Part && len(h.streaks) < h.breakerUnknowns {
		t.isolated++
	}
}

// recordHang adds a hung call and returns the number that count against the message. After
// the first, a call counts only if it had no other message and others were delivered.
func (h *failureHistory) recordHang(row string, alone bool, delivered uint64) int {
	if len(h.hangs) >= maxHistory {
		clear(h.hangs)
	}
	s, known := h.hangs[row]
	if !known || alone && delivered > s.delivered {
		s.count++
	}
	s.delivered, s.alone = delivered, s.alone || alone
	h.hangs[row] = s
	return s.count
}

// hasHung reports whether a message was in a hung call. It is then sent in a call of its own.
func (h *failureHistory) hasHung(row string) bool {
	_, known := h.hangs[row]
	return known
}

func (h *failureHistory) hasHungAlone(row string) bool { return h.hangs[row].alone }

func (h *failureHistory) endHangs(row string) { delete(h.hangs, row) }
