package relay

import (
	"iter"
)

// retireClaim disposes of a claim that was settled or forgotten.
func (w *worker) retireClaim(cl *activeClaim) {
	w.claims.remove(cl)
	w.releaseClaim(cl)
	if !w.called(cl) {
		w.claims.recycle(cl)
	}
}

// keysInFlight yields the key of each outstanding message, including those of settled claims.
func (w *worker) keysInFlight(yield func(string) bool) {
	for _, c := range w.calls {
		for i := range c.outstandingRecords() {
			if !yield(c.claim.record(i).Key) {
				return
			}
		}
	}
}

// outstandingRecords yields their indexes in the claim.
func (c *call) outstandingRecords() iter.Seq[int] {
	return func(yield func(int) bool) {
		if c.outstanding() == 0 { // collectAll does not update the slots
			return
		}
		for j, i := range c.indexes {
			if c.slots[j].Load() != c.slot(slotCollected) && !yield(int(i)) {
				return
			}
		}
	}
}

// outstanding counts the messages whose results have not been collected.
func (c *call) outstanding() int { return len(c.msgs) - c.collected }

// expireBlocks removes the key blocks that no current or future claim can be subject to.
func (w *worker) expireBlocks() { w.keys.expire(min(w.claims.oldestSeq(), w.fetches.oldestSeq())) }
