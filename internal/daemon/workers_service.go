package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/worker"
	"github.com/outrider-dev/outrider/ops"
)

// describeWorkers gives cfg the names and SLAs of a task table's workers.
func describeWorkers(cfg *ops.ServiceConfig, workers []config.Worker) {
	limits := map[string]time.Duration{} // by task type; "" is for all others
	for _, w := range workers {
		cfg.Workers = append(cfg.Workers, w.Name)
		if w.SLA == nil {
			continue
		}
		if len(w.Types) == 0 {
			limits[""] = w.SLA.MaxAge
		}
		for _, t := range w.Types {
			limits[t.Name] = w.SLA.MaxAge
		}
		for _, t := range w.SLA.EventTypes {
			limits[t.Type] = t.MaxAge
		}
	}
	// The queue's name depends on which of the workers existed when it was registered.
	queues := append([]string{worker.SharedQueue}, cfg.Workers...)
	slices.Sort(queues)
	for _, queue := range slices.Compact(queues) {
		for taskType, maxAge := range limits {
			cfg.SLAs = append(cfg.SLAs, ops.SLA{Destination: queue, Type: taskType, MaxAge: maxAge})
		}
	}
}

// workerChecks returns a doctor check for each worker. They connect, but send no request.
func workerChecks(workers []config.Worker) (checks []ops.Check) {
	for _, w := range workers {
		checks = append(checks, ops.Check{Name: "worker " + w.Name, Run: func(ctx context.Context) (findings []ops.Finding, _ error) {
			client, err := newTaskSink(w)
			if err == nil {
				err = checkSink(ctx, client)
			}
			if err != nil {
				f := ops.ErrorFinding("destination-unavailable", err)
				f.Destination = w.Name
				findings = append(findings, f)
			}
			return findings, nil
		}})
	}
	return checks
}
