package daemon

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outrider-dev/outrider/ops"
)

// retentionMetrics describe one cleanup job. The counters count this process's work. The gauges
// come from the database, so they also reflect other relays and manual runs.
type retentionMetrics struct {
	deleted, erased, failures                     prometheus.Counter
	lastRun, paused, lastVerified, archiveFailing *prometheus.Desc

	status  atomic.Pointer[ops.Status] // nil until it has been read
	counted ops.Run                    // the last report that the counters include
}

func newRetentionMetrics(source, table string) *retentionMetrics {
	labels := prometheus.Labels{"source": source, "table": table}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "outrider_" + name, Help: help, ConstLabels: labels})
	}
	gauge := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("outrider_"+name, help, nil, labels)
	}
	return &retentionMetrics{
		deleted:        counter("cleanup_deleted_total", "Events, tasks or inbox entries deleted by this relay."),
		erased:         counter("cleanup_erased_total", "Payloads erased by this relay."),
		failures:       counter("cleanup_failures_total", "Cleanup runs of this relay that failed or could not start."),
		lastRun:        gauge("cleanup_last_run_timestamp_seconds", "Time at which any process last completed a cleanup run, or 0 if none has."),
		paused:         gauge("cleanup_paused", "1 if an operator has paused cleanup, otherwise 0."),
		lastVerified:   gauge("archive_last_verified_timestamp_seconds", "Time at which a cleanup run last wrote and verified an archive, or 0 if none has."),
		archiveFailing: gauge("archive_failing", "1 if the latest archive could not be written or verified, otherwise 0. Its events were not deleted."),
	}
}

// recordProgress receives the cumulative totals of a run. It is not safe for concurrent use.
func (m *retentionMetrics) recordProgress(r ops.Run) {
	m.deleted.Add(float64(max(0, r.Deleted-m.counted.Deleted)))
	m.erased.Add(float64(max(0, r.Erased-m.counted.Erased)))
	m.counted = r
	if r.Outcome != ops.Running {
		m.counted = ops.Run{}
	}
}

// Describe implements prometheus.Collector.
func (m *retentionMetrics) Describe(out chan<- *prometheus.Desc) {
	describe(out, m.deleted.Desc(), m.erased.Desc(), m.failures.Desc(), m.lastRun, m.paused, m.lastVerified, m.archiveFailing)
}

// Collect implements prometheus.Collector.
func (m *retentionMetrics) Collect(out chan<- prometheus.Metric) {
	out <- m.deleted
	out <- m.erased
	out <- m.failures
	s := m.status.Load()
	if s == nil {
		return
	}
	for d, at := range map[*prometheus.Desc]time.Time{m.lastRun: s.LastCompletedAt, m.lastVerified: s.LastVerifiedAt} {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(max(0, at.Unix())))
	}
	for d, set := range map[*prometheus.Desc]bool{m.paused: s.Paused, m.archiveFailing: s.ArchiveError != ""} {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, boolValue(set))
	}
}
