package ops

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// lacksWorker reports whether tasks wait while no worker runs. Workers do not register, so the evidence is that
// none reports, and that no task is running. Without the ops tables, there is no such evidence. reports can be nil.
func (q *Queries) lacksWorker(ctx context.Context, s store.Status, reports *processReports) bool {
	running := slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool { return d.Publishing.N > d.Stuck.N })
	if !s.Workers || running || waitingTasks(s).N == 0 {
		return false
	}
	if workers, err := q.service.Workers(ctx); err != nil || len(workers) > 0 {
		return false
	}
	if reports == nil {
		reports = q.readProcessReports(ctx)
	}
	// Earlier samples show that the workers of this table are able to report.
	return reports.err == nil && len(reports.samples) == 0 && (len(reports.history) > 0 || slices.ContainsFunc(s.Destinations, isLate))
}

func waitingTasks(s store.Status) (n store.Count) {
	for _, d := range s.Destinations {
		n = n.Add(d.Pending).Add(d.Waiting)
	}
	return n
}

// checkWorkers leaves a table that no worker has ever polled to checkRegistered.
func (q *Queries) checkWorkers(ctx context.Context, s store.Status) ([]Finding, error) {
	if q.cfg.Tasks && q.cfg.unstarted(s) || !q.lacksWorker(ctx, s, nil) {
		return nil, nil
	}
	return []Finding{{Code: "worker-absent", Message: "no worker is running, and " + rowsText(waitingTasks(s), "", true, "is", "are") + " waiting",
		Fix:    "start a worker; if one is running, read its log, and check that it uses this database and can write to outbox_samples",
		Remedy: "start a worker, or read the log of the one that should be running", Next: "outrider list --where state:pending,waiting"}}, nil
}
