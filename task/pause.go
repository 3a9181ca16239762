package task

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/pauses"
)

// pauseFollower is a store.Tasks that knows whether an operator has paused its workers.
type pauseFollower interface {
	FollowPause(ctx context.Context, log *slog.Logger, apply func(paused bool)) (stop func())
}

// withSettings lets operators see which types the worker runs.
func (w *Worker) withSettings(ctx context.Context) context.Context {
	var settings []pauses.Settings
	for _, k := range w.kinds {
		settings = append(settings, pauses.Settings{Type: k.name, Timeout: "Timeout: " + k.Timeout.String()})
	}
	return pauses.WithSettings(ctx, settings)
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
