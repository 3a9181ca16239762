package relay

import (
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// away is a message that was turned away, or had no answer.
type failureStreak struct {
	count     int
	delivered uint64 // delivered to the destination by then

	unanswered bool // the last attempt got no response
	bypassed   bool // neither did the one before, and other messages were delivered in between
	isolated   bool // other messages were delivered since its first failed attempt began
}

// hang is a message that was in a call that did not return.
type hang struct {
	failureStreak
	alone bool // nothing else was in such a call
}

// awayMost is how many of them a worker remembers. Others count as new.
const maxHistory = 20_000

// noteAway counts in t what results say of messages that were turned away before,
// and remembers those that are now.
func (w *worker) noteAway(t *tally, c *call, fresh []int) {
	through := w.dest.availability.delivered() + uint64(t.delivered)
	for _, j := range fresh {
		r, row := &c.results[j], c.claim.record(int(c.indexes[j])).Row
		a, before := w.turned[row]
		switch {
		case w.drain.canceled, w.dest.availability.hasRule(c.record(j)):
			continue
		case r.Status == sink.NotSent && r.Class == sink.ClassHeld:
			if before { // by the sink, until it knows what became of the last try
				a.count++
				w.turned[row] = a
			}
			continue
		case !unavailable(r) && r.Status != sink.Unknown && r.Status != sink.NotSent:
			if before && r.Status == sink.Delivered {
				t.recovered++
			}
			delete(w.turned, row)
			continue
		}
		if before {
			t.repeated++
			if through > a.delivered {
				t.bypassed++
			}
		} else if len(w.turned) >= maxHistory {
			clear(w.turned)
		}
		a = failureStreak{
			count: a.count + 1, delivered: through, unanswered: r.Status == sink.Unknown,
			bypassed: a.unanswered && through > a.delivered,
			isolated: a.isolated || through > c.deliveredBefore || before && through > a.delivered || c.claim.attempts(int(c.indexes[j])) > 0,
		}
		w.turned[row] = a
		if a.unanswered && a.isolated && !r.Part && len(w.turned) < w.dest.Breaker.Unknowns {
			t.isolated++
		}
	}
}

// later is when a message that was turned away is tried again, at no cost.
func (w *worker) later(k *activeClaim, i int, r *sink.Result) time.Duration {
	rec := k.record(i)
	return w.dest.availability.backoff(rec, w.dest.retryOf(rec).Base, r.RetryAfter, w.turned[rec.Row].count, w.relay.now())
}
