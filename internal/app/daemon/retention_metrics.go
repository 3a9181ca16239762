package daemon

import (
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/ops"
)

// retentionMetrics describe one cleanup job. The counters count this process's work. The gauges
// come from the database, so they also reflect other relays and manual runs.
type retentionMetrics struct {
	deleted, erased, failures atomic.Int64

	deletedTotal, erasedTotal, failuresTotal      *driverkit.Metric
	lastRun, paused, lastVerified, archiveFailing *driverkit.Metric

	status  atomic.Pointer[ops.Status] // nil until it has been read
	counted ops.Run                    // the last report that the counters include
}

func newRetentionMetrics(source, table string) *retentionMetrics {
	metric := sharedLabels{"source": source, "table": table}.metric
	return &retentionMetrics{
		deletedTotal:   metric("cleanup_deleted_total", "Events, tasks or inbox entries deleted by this relay."),
		erasedTotal:    metric("cleanup_erased_total", "Payloads erased by this relay."),
		failuresTotal:  metric("cleanup_failures_total", "Cleanup runs of this relay that failed or could not start."),
		lastRun:        metric("cleanup_last_run_timestamp_seconds", "Time at which any process last completed a cleanup run, or 0 if none has."),
		paused:         metric("cleanup_paused", "1 if an operator has paused cleanup, otherwise 0."),
		lastVerified:   metric("archive_last_verified_timestamp_seconds", "Time at which a cleanup run last wrote and verified an archive, or 0 if none has."),
		archiveFailing: metric("archive_failing", "1 if the latest archive could not be written or verified, otherwise 0. Its events were not deleted."),
	}
}

// recordProgress receives the cumulative totals of a run. It is not safe for concurrent use.
func (m *retentionMetrics) recordProgress(r ops.Run) {
	m.deleted.Add(max(0, r.Deleted-m.counted.Deleted))
	m.erased.Add(max(0, r.Erased-m.counted.Erased))
	m.counted = r
	if r.Outcome != ops.Running {
		m.counted = ops.Run{}
	}
}

// Describe implements driverkit.Collector.
func (m *retentionMetrics) Describe() []*driverkit.Metric {
	return []*driverkit.Metric{m.deletedTotal, m.erasedTotal, m.failuresTotal, m.lastRun, m.paused, m.lastVerified, m.archiveFailing}
}

// Collect implements driverkit.Collector.
func (m *retentionMetrics) Collect(report driverkit.Report) {
	report(m.deletedTotal, float64(m.deleted.Load()))
	report(m.erasedTotal, float64(m.erased.Load()))
	report(m.failuresTotal, float64(m.failures.Load()))
	s := m.status.Load()
	if s == nil {
		return
	}
	for d, at := range map[*driverkit.Metric]time.Time{m.lastRun: s.LastCompletedAt, m.lastVerified: s.LastVerifiedAt} {
		report(d, float64(max(0, at.Unix())))
	}
	for d, set := range map[*driverkit.Metric]bool{m.paused: s.Paused, m.archiveFailing: s.ArchiveError != ""} {
		report(d, boolValue(set))
	}
}
