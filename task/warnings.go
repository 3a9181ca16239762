package task

import (
	"context"
	"slices"
	"time"
)

// warnEvery is how often a worker asks the store for warnings.
const warnEvery = time.Minute

// logWarnings logs the store's warnings when they appear or change, until ctx ends.
func (w *Worker) logWarnings(ctx context.Context) {
	var logged []string
	for running := true; running; running = pause(ctx, warnEvery) {
		asking, cancel := context.WithTimeout(ctx, storeTimeout)
		warnings, err := w.cfg.Tasks.Warnings(asking)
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
