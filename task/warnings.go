package task

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// warnEvery is how often a worker asks the store for warnings.
const warnEvery = time.Minute

// logWarnings logs the store's warnings when they appear or change, until ctx ends.
func (w *Worker) logWarnings(ctx context.Context, from store.TaskWarner) {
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

// warnOfPool logs the first call of Complete without a transaction.
func (w *Worker) warnOfPool(tx outrider.Execer, t *store.Task) {
	if err := outrider.CheckTransaction(tx); err != nil {
		w.poolWarning.Do(func() {
			w.cfg.Logger.Warn("task.Complete was called without a transaction, so the task stays completed if its work is rolled back", "type", t.Type, "hint", outrider.Hint(err))
		})
	}
}
