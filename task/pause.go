package task

import (
	"cmp"
	"context"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
)

// withSettings lets operators see which types the worker runs, and with which limits.
func (w *Worker) withSettings(ctx context.Context) context.Context {
	var settings []pauses.Settings
	var limits []pauses.Limits
	for _, k := range w.kinds {
		settings = append(settings, pauses.Settings{Type: k.name, Timeout: "Timeout: " + k.Timeout.String(), OnFailed: k.OnFailed != nil})
		limits = append(limits, pauses.Limits{Type: k.name, Concurrency: min(k.Concurrency, w.cfg.Concurrency), GroupConcurrency: k.GroupConcurrency, Rate: k.SharedRate,
			WorkerConcurrency: w.cfg.Concurrency, WorkerRate: w.cfg.SharedRate, InstanceRate: w.cfg.Rate, Every: w.cfg.Every, Prefetch: w.cfg.Prefetch,
			SharedConcurrency: k.SharedConcurrency, GroupRate: k.GroupRate, CostEstimate: *cmp.Or(k.CostEstimate, &w.cfg.Cost.Estimate),
			WorkerSharedConcurrency: w.cfg.SharedConcurrency, WorkerCostRate: w.cfg.Cost.Rate, Priority: k.Priority})
		if last := len(limits) - 1; k.ofFailures {
			limits[last] = limits[last].OfFailures()
		}
	}
	usage := func() []pauses.Usage {
		u := w.Usage()
		return []pauses.Usage{{Slot: u.Slot, Cost: u.Cost, Stalled: u.Stalled}}
	}
	return pauses.WithSettings(pauses.WithLimits(ctx, limits, usage), settings)
}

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
