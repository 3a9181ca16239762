package task

import (
	"context"

	"github.com/outrider-dev/outrider/internal/pauses"
)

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
