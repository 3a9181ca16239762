package relay

import (
	"cmp"
	"errors"
	"iter"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/sink"
)

// minValidationDelay prevents a busy loop between the worker and the store.
const minValidationDelay = 100 * time.Millisecond

// validationSlice is how long a worker validates events before it attends to results and commands.
const validationSlice = 250 * time.Millisecond

// selector fills a call with messages. It applies the destination's Match, To and Validate,
// and resolves the records that must not be sent.
type selector struct {
	dest     *destination
	keys     *keyOrder
	late     *lateAcks
	history  *failureHistory
	probes   *probePolicy
	resolver *resolver
	status   *workerStatus
}

// fill adds up to limit unsent records of the call's claim, in order, and at most keyRun of
// one key (0: no limit). It reports whether it resolved a record instead of adding it.
//
// The first message decides the kind of the call, so nothing waits for a failing message twice.
// room limits each kind. A message that was in a hung call gets a call of its own.
func (s *selector) fill(c *call, limit, keyRun int, room [sendKinds]int, now time.Duration) (resolved bool) {
	cl := c.claim
	perKey, skipped := map[string]int{}, map[string]bool{}
	var waitingSince [sendKinds]time.Duration
	for i := cl.firstUnsent; i < len(cl.state) && len(c.msgs) < min(limit, room[c.kind]); i++ {
		if (resolved || len(c.msgs) > 0) && s.sliceEnded(now) {
			break
		}
		if cl.state[i] != recUnsent || !s.keys.admit(cl, i) {
			continue
		}
		rec := cl.record(i)
		if skipped[rec.Key] || keyRun > 0 && perKey[rec.Key] >= keyRun {
			continue
		}
		kind := s.history.kind(cl, i)
		if room[kind] <= 0 || len(c.msgs) > 0 && kind != c.kind {
			waitingSince[kind] = cmp.Or(cl.waitingSince[kind], now)
			skipped[rec.Key] = rec.Key != ""
			continue
		}
		alone := s.history.hasHung(rec.Row)
		if alone && len(c.msgs) > 0 {
			break
		}
		if !s.add(c, i, now) {
			resolved = true
			continue
		}
		c.kind = kind
		if alone {
			break
		}
		if keyRun > 0 && rec.Key != "" {
			perKey[rec.Key]++
			c.longestRun = max(c.longestRun, perKey[rec.Key])
		}
	}
	if len(c.msgs) == 0 || cl.unsent == 0 {
		cl.waitingSince = waitingSince
	} else if len(c.msgs) >= room[c.kind] { // the rest waits, and a small window may allow no further call to record that
		cl.waitingSince[c.kind] = cmp.Or(cl.waitingSince[c.kind], now)
	}
	cl.advance()
	return resolved
}

// sliceEnded reports whether validation that began at start must be interrupted.
func (s *selector) sliceEnded(start time.Duration) bool {
	return s.dest.Validate != nil && s.dest.relay.now()-start >= validationSlice
}

// fillProbe adds one record of any claim, and makes that the call's claim. It reports
// whether it resolved a record instead of adding it.
func (s *selector) fillProbe(c *call, claims []*activeClaim, p permit, now time.Duration) (resolved bool) {
	heads := s.heads(claims)
	s.history.doubts.mark(heads)
	for _, ref := range s.probes.candidates(heads, p, s.dest.availability.delivered()) {
		c.claim = ref.claim
		if s.add(c, ref.index, now) {
			c.kind = s.history.kind(ref.claim, ref.index)
			s.probes.chosen(ref.record())
			break
		}
		resolved = true
	}
	return resolved
}

// heads returns the first unsent record of each key that has no message in flight. It resolves
// the excluded records before them.
func (s *selector) heads(claims []*activeClaim) (heads []recordRef) {
	inFlight, headOf := map[string]bool{}, map[string]int{}
	for _, cl := range claims {
		if cl.stage != stageStarted {
			continue
		}
		for i, state := range cl.state {
			rec := cl.record(i)
			switch j, follows := headOf[rec.Key]; {
			case state == recInFlight:
				inFlight[rec.Key] = rec.Key != ""
			case state != recUnsent || inFlight[rec.Key] || !s.keys.admit(cl, i):
			case follows && rec.Key != "":
				heads[j].successors++
				heads[j].newest = rec.CreatedAt
			case s.screen(cl, i):
				headOf[rec.Key] = len(heads)
				heads = append(heads, recordRef{claim: cl, index: i, newest: rec.CreatedAt})
			}
		}
	}
	return heads
}

// add appends record i of the call's claim, or resolves it and returns false.
func (s *selector) add(c *call, i int, now time.Duration) bool {
	cl := c.claim
	if !s.screen(cl, i) {
		return false
	}
	m, ok := s.route(cl, i)
	if !ok {
		return false
	}
	rec := cl.record(i)
	delay, probe, why := s.dest.availability.admitRecord(rec, now)
	if delay != 0 {
		s.resolver.deferRecord(cl, i, delay, sink.ClassUnreachable, why)
		return false
	}
	if probe { // its successors wait for the result
		s.keys.pause(rec.Key, now)
	}
	m.Redelivery = cl.claim.Redelivery || s.late.mayHaveArrived(rec.Row) || cl.redelivery[i]
	c.add(i, m)
	return true
}

// screen resolves a record that is acknowledged, unsafe to send or excluded, and returns false.
func (s *selector) screen(cl *activeClaim, i int) bool {
	rec := cl.record(i)
	switch problem := rec.Headers[header.Error]; {
	case s.late.apply(cl, i):
	case rec.Starts >= s.dest.relay.cfg.MaxStarts:
		s.resolver.fail(cl, i, sink.ClassWorkerDied, errWorkerDied)
	case s.history.hasHungAlone(rec.Row) && s.dest.availability.nearHungLimit():
		// The remaining calls are for other messages, including those that only shared a
		// call with this one. Their keys would otherwise wait forever.
		s.resolver.deferRecord(cl, i, s.dest.PublishTimeout, sink.ClassTimeout, errCallHung)
	case problem != "": // before Match, which could skip it unnoticed
		s.resolver.fail(cl, i, sink.ClassInvalid, errors.New(cause.NotMapped+problem))
	case s.dest.selects(header.Original(rec)):
		return true
	case s.dest.rivals.selects(header.Original(rec)):
		// The delay is shorter than a rival's turn, so the event becomes due during that turn.
		s.resolver.deferRecord(cl, i, s.dest.relay.cfg.Grace/2, sink.ClassHeld, nil)
		s.status.rivalEventAt.CompareAndSwap(0, int64(s.dest.relay.now()))
	default:
		cl.markFiltered(i)
		s.dest.reportEvent(header.Original(rec), EventOutcome{Outcome: Skipped})
	}
	return false
}

// unselected yields the records of a claim that Destination.Select rejects.
func (s *selector) unselected(cl *activeClaim) iter.Seq[*outrider.Record] {
	return func(yield func(*outrider.Record) bool) {
		if !s.dest.hasSelect() {
			return
		}
		for i := range cl.state {
			rec := cl.record(i)
			if !s.dest.Select.Match(header.Original(rec)) && !yield(rec) {
				return
			}
		}
	}
}

// route builds the message for a record, or resolves the record and returns false.
func (s *selector) route(cl *activeClaim, i int) (m sink.Message, ok bool) {
	d, rec := s.dest, header.Original(cl.record(i))
	var err error
	to := rec.Target
	if d.To != nil && to == "" {
		if to, err = d.To(rec); err != nil {
			s.resolver.fail(cl, i, sink.ClassNoTarget, err)
			return m, false
		}
	}
	if d.Validate != nil {
		if rec, err = d.Validate(rec, to); err != nil {
			s.refuseInvalid(cl, i, err)
			return m, false
		}
	}
	return sink.Message{Record: rec, To: to}, true
}

// refuseInvalid records an error of Destination.Validate. It counts no attempt.
func (s *selector) refuseInvalid(cl *activeClaim, i int, err error) {
	var temporary interface{ RetryAfter() time.Duration }
	if errors.As(err, &temporary) {
		s.resolver.deferRecord(cl, i, max(temporary.RetryAfter(), minValidationDelay), sink.ClassSchema, err)
		return
	}
	s.resolver.fail(cl, i, sink.ClassSchema, err)
}
