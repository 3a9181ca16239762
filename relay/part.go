package relay

import (
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// noteAway passes results to the failure history.
func (w *worker) noteAway(t *tally, c *call, fresh []int) {
	delivered := w.dest.availability.delivered() + uint64(t.delivered)
	for _, j := range fresh {
		if rec := c.record(j); !w.drain.canceled && !w.dest.availability.hasRule(rec) {
			w.history.record(attempt{row: rec.Row, result: &c.results[j], counted: c.claim.attempts(int(c.indexes[j])) > 0,
				deliveredBefore: c.deliveredBefore, delivered: delivered}, t)
		}
	}
}

// later is when a message that was turned away is tried again, at no cost.
func (w *worker) later(k *activeClaim, i int, r *sink.Result) time.Duration {
	rec := k.record(i)
	return w.dest.availability.backoff(rec, w.dest.retryOf(rec).Base, r.RetryAfter, w.history.streak(rec.Row).count, w.relay.now())
}
