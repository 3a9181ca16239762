package relay

// giveUp ends what is in hand when the worker has to leave and the rest will
// not come, or cannot be sent because the destination is down. What is known is
// settled; what is not is to be sent again, at no cost. Claims of which nothing
// is known are left as they are: whoever gets the lease finds them.
func (w *worker) giveUp() {
	if !w.drain.abandoning && !(w.drain.leaving && w.nothingMoves()) {
		return
	}
	if w.late.reconciling() && !w.drain.abandoning {
		return // endRecalled ends what is in hand
	}
	w.drain.cancel()
	w.resolver.applyLateAcks(w.claims.all())
	w.calls.abandon(w.relay.now(), w.collectCall)
	for _, k := range w.claims.removeWithoutProgress(w.laterClaimPossible()) {
		w.releaseClaim(k)
	}
	w.resolver.releaseAll(w.claims.all())
	w.resolver.releaseDetached(w.claims.all())
}

// laterClaimPossible reports whether a stopping worker can still settle another
// claim: one that is being started, or one that reconciles late acknowledgments.
// Earlier claims must then be settled too, or the later one would overtake them.
func (w *worker) laterClaimPossible() bool {
	return w.commits.starting() || w.late.reconciling() || w.mustReconcile()
}

// nothingMoves reports whether the only thing to be waited for is the
// destination's return.
func (w *worker) nothingMoves() bool {
	return w.calls.idle() && w.dest.availability.down(w.relay.now())
}
