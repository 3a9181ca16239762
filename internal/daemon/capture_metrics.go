package daemon

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outrider-dev/outrider/internal/capture"
)

// captureMetrics count this relay's work. The gauges come from the database, so all relays report them.
type captureMetrics struct {
	events, unmappable                                     prometheus.Counter
	active, lost, lagSeconds, lagBytes, retained, headroom *prometheus.Desc

	status atomic.Pointer[capture.Status] // nil if it is unknown or not installed
}

func newCaptureMetrics(source string) *captureMetrics {
	labels := prometheus.Labels{"source": source}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels})
	}
	gauge := func(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, labels) }
	return &captureMetrics{
		events:     counter("outrider_capture_events_total", "Events that this relay copied from the log."),
		unmappable: counter("outrider_capture_unmappable_total", "Rows and messages from the log that this relay could not map. They become FAILED events."),
		active:     gauge("outrider_capture_active", "1 if capture is verified, and the trigger is enabled or any relay reads the slot. 0 otherwise, or if the state is unknown."),
		lost:       gauge("outrider_capture_lost", "1 if capture missed rows or reused event IDs and a resync is required, otherwise 0."),
		lagSeconds: gauge("outrider_capture_lag_seconds", "Age of the last point up to which the log is known to be captured. Without traffic, 1 to 3 seconds."),
		lagBytes:   gauge("outrider_capture_lag_bytes", "WAL after the capture checkpoint, including that of other tables."),
		retained:   gauge("outrider_capture_retained_wal_bytes", "WAL that the replication slot prevents the server from removing."),
		headroom:   gauge("outrider_capture_wal_headroom_bytes", "WAL that can be written before the slot may be invalidated. Absent without max_slot_wal_keep_size."),
	}
}

func (m *captureMetrics) count(events, unmappable int) {
	m.events.Add(float64(events))
	m.unmappable.Add(float64(unmappable))
}

// Describe implements prometheus.Collector.
func (m *captureMetrics) Describe(out chan<- *prometheus.Desc) {
	describe(out, m.events.Desc(), m.unmappable.Desc(), m.active, m.lost, m.lagSeconds, m.lagBytes, m.retained, m.headroom)
}

// Collect implements prometheus.Collector.
func (m *captureMetrics) Collect(out chan<- prometheus.Metric) {
	out <- m.events
	out <- m.unmappable
	for d, value := range m.gauges() {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value)
	}
}

func (m *captureMetrics) gauges() map[*prometheus.Desc]float64 {
	s := m.status.Load()
	if s == nil {
		return map[*prometheus.Desc]float64{m.active: 0, m.lost: 0}
	}
	values := map[*prometheus.Desc]float64{m.active: boolValue(s.Health == capture.Active), m.lost: boolValue(s.Health == capture.Lost)}
	if s.Mode == capture.Log {
		values[m.lagSeconds], values[m.lagBytes], values[m.retained] = s.Lag.Seconds(), float64(s.LagBytes), float64(s.Slot.RetainedBytes)
	}
	if s.Slot.HeadroomBytes != nil {
		values[m.headroom] = float64(*s.Slot.HeadroomBytes)
	}
	return values
}
