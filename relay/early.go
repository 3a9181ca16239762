package relay

// mustReconcile reports whether there are late acknowledgments, and time to settle them.
func (w *worker) mustReconcile() bool {
	return w.late.pending() && !w.drain.abandoning && w.sendCtx.Err() == nil
}

// reconcile continues the search for late-acknowledged records, and reports whether it is
// still in progress. The worker must have no claims.
func (w *worker) reconcile() bool {
	if !w.mustReconcile() {
		return false
	}
	dueAt := w.fetches.nextDuePoll()
	switch step, kind := w.late.nextStep(w.relay.now(), dueAt); step {
	case reconcileFetch:
		return w.startFetch(kind)
	case reconcileWait:
		w.alarm.set(dueAt)
		return true
	}
	return false
}
