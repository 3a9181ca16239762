package relay

import (
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// failureHistory remembers, by row, the failures that count no attempt and that the store
// therefore does not record. They distinguish a bad message or target from an outage.
type failureHistory struct {
	breakerUnknowns int // Breaker.Unknowns
	streaks         map[string]failureStreak
	hangs           map[string]hangStreak
	errors          map[string]lastError
	doubts          doubts
}

// maxHistory limits the rows in each history. A full history is cleared.
const maxHistory = 20_000

// failureStreak describes the consecutive attempts at a message that were not sent, were
// throttled or got no response.
type failureStreak struct {
	count      int
	delivered  uint64 // the destination's deliveries at the last one
	tried      bool   // one of them was sent, or was a probe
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

// lastError is the latest failure of a message, counted or not. It is stored again if the message is deferred unsent.
type lastError struct {
	class     sink.Class
	err       error
	counted   bool
	deferrals int // since then, for lack of room in the retryShare
}

func newFailureHistory(breakerUnknowns int) *failureHistory {
	return &failureHistory{breakerUnknowns: breakerUnknowns, streaks: map[string]failureStreak{}, hangs: map[string]hangStreak{},
		errors: map[string]lastError{}}
}

func (h *failureHistory) empty() bool { return len(h.streaks)+len(h.hangs) == 0 }

func (h *failureHistory) hasStreaks() bool { return len(h.streaks) > 0 }

// streak returns the zero value for a row without failures.
func (h *failureHistory) streak(row string) failureStreak { return h.streaks[row] }

func (h *failureHistory) endStreak(row string) { delete(h.streaks, row) }

func (h *failureHistory) endAllStreaks() {
	clear(h.streaks)
	h.doubts = doubts{}
}

// finish forgets a row that is delivered or has failed for good.
func (h *failureHistory) finish(row string) {
	delete(h.errors, row)
	delete(h.doubts.rows, row)
}

func (h *failureHistory) setError(row string, e lastError) {
	if len(h.errors) >= maxHistory {
		clear(h.errors)
	}
	h.errors[row] = e
}

// kind returns what has happened to a record before.
func (h *failureHistory) kind(cl *activeClaim, i int) sendKind {
	switch streak := h.streaks[cl.record(i).Row]; {
	case streak.tried || cl.attempts(i) > 0:
		return kindRetry
	case streak.count > 0 || h.doubts.rows[cl.record(i).Row]:
		return kindDoubtful
	}
	return kindUntried
}

// hasUntried reports whether the first unsent record of some key is untried.
func (h *failureHistory) hasUntried(cl *activeClaim) bool {
	failed := map[string]bool{}
	for i, s := range cl.state {
		if key := cl.record(i).Key; s == recUnsent && !failed[key] {
			if h.kind(cl, i) == kindUntried {
				return true
			}
			failed[key] = key != ""
		}
	}
	return false
}

// attempt is a result with its context.
type attempt struct {
	row             string
	eventType       eventType
	result          *sink.Result
	created         time.Time
	probe           bool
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
		if a.probe && r.Status == sink.Delivered {
			h.doubts.probeDelivered(a.created)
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
		tried:    prev.tried || a.probe || r.Status != sink.NotSent,
		bypassed: bypassed && prev.unanswered,
		isolated: prev.isolated || bypassed || a.delivered > a.deliveredBefore || a.counted,
	}
	h.streaks[a.row] = next
	if a.probe || !known {
		h.doubts.failed(a.eventType, a.created, a.probe)
	}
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
