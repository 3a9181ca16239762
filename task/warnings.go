package task

import (
	"context"
	"slices"
	"time"
)

// warner is a store.Tasks that reports conditions which need an operator.
type warner interface {
	Warnings(ctx context.Context) ([]string, error)
}

// warnEvery is how often a worker asks the store for warnings.
const warnEvery = time.Minute

// logWarnings logs the store's warnings when they appear or change, until ctx ends.
func (w *Worker) logWarnings(ctx context.Context, from warner) {
	var logged []string
	for running := true; running; running = pause(ctx, warnEvery) {
		asking, cancel := context.WithTimeout(ctx, storeTimeout)
		warnings, err := from.Warnings(asking)
		cancel()
		if err != nil && ctx.Err() == nil {
			warnings = append(warnings, err.Error())
		}
		for _, text := range warnings {
			if !slices.Contains(logged, text) {
				w.cfg.Logger.Warn("task table needs attention", "detail", text)
			}
		}
		logged = warnings
	}
}
