package task

import (
	"context"
	"log/slog"
)

// pauseFollower is a store.Tasks that knows whether an operator has paused its workers.
type pauseFollower interface {
	FollowPause(ctx context.Context, log *slog.Logger, apply func(paused bool)) (stop func())
}

func (w *Worker) setPaused(paused bool) {
	switch {
	case w.paused.Swap(paused) == paused:
	case paused:
		w.cfg.Logger.Info("worker paused")
	default:
		w.cfg.Logger.Info("worker resumed")
		w.Wake()
	}
}
