package relay

// retireClaim disposes of a claim that was settled or forgotten.
func (w *worker) retireClaim(cl *activeClaim) {
	w.claims.remove(cl)
	w.releaseClaim(cl)
	if !w.calls.uses(cl) {
		w.claims.recycle(cl)
	}
}

// expireBlocks removes the key blocks that no current or future claim can be subject to.
func (w *worker) expireBlocks() { w.keys.expire(min(w.claims.oldestSeq(), w.fetches.oldestSeq())) }
