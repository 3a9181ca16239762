package task

// setPaused applies an operator's pause, or its end.
func (w *Worker) setPaused(paused bool) {
	switch {
	case w.paused.Swap(paused) == paused:
	case paused:
		w.cfg.Logger.Info("worker paused")
		if s := w.scheduler.Load(); s != nil {
			s.queue.review()
		}
	default:
		w.cfg.Logger.Info("worker resumed")
		w.Wake()
	}
}
