package daemon

import (
	"sync/atomic"

	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/capture"
)

// captureMetrics count this relay's work. The gauges come from the database, so all relays report them.
type captureMetrics struct {
	events, unmappable atomic.Int64

	eventsTotal, unmappableTotal                           *driverkit.Metric
	active, lost, lagSeconds, lagBytes, retained, headroom *driverkit.Metric

	status atomic.Pointer[capture.Status] // nil if it is unknown or not installed
}

func newCaptureMetrics(source string) *captureMetrics {
	metric := sharedLabels{"source": source}.metric
	return &captureMetrics{
		eventsTotal:     metric("capture_events_total", "Events that this relay copied from the log."),
		unmappableTotal: metric("capture_unmappable_total", "Rows and messages from the log that this relay could not map. They become FAILED events."),
		active:          metric("capture_active", "1 if capture is verified, and the trigger is enabled or any relay reads the slot. 0 otherwise, or if the state is unknown."),
		lost:            metric("capture_lost", "1 if capture missed rows or reused event IDs and a resync is required, otherwise 0."),
		lagSeconds:      metric("capture_lag_seconds", "Age of the last point up to which the log is known to be captured. Without traffic, 1 to 3 seconds."),
		lagBytes:        metric("capture_lag_bytes", "WAL after the capture checkpoint, including that of other tables."),
		retained:        metric("capture_retained_wal_bytes", "WAL that the replication slot prevents the server from removing."),
		headroom:        metric("capture_wal_headroom_bytes", "WAL that can be written before the slot may be invalidated. Absent without max_slot_wal_keep_size."),
	}
}

func (m *captureMetrics) count(events, unmappable int) {
	m.events.Add(int64(events))
	m.unmappable.Add(int64(unmappable))
}

// Describe implements driverkit.Collector.
func (m *captureMetrics) Describe() []*driverkit.Metric {
	return []*driverkit.Metric{m.eventsTotal, m.unmappableTotal, m.active, m.lost, m.lagSeconds, m.lagBytes, m.retained, m.headroom}
}

// Collect implements driverkit.Collector.
func (m *captureMetrics) Collect(report driverkit.Report) {
	report(m.eventsTotal, float64(m.events.Load()))
	report(m.unmappableTotal, float64(m.unmappable.Load()))
	for d, value := range m.gauges() {
		report(d, value)
	}
}

func (m *captureMetrics) gauges() map[*driverkit.Metric]float64 {
	s := m.status.Load()
	if s == nil {
		return map[*driverkit.Metric]float64{m.active: 0, m.lost: 0}
	}
	values := map[*driverkit.Metric]float64{m.active: boolValue(s.Health == capture.Active), m.lost: boolValue(s.Health == capture.Lost)}
	if s.Mode == capture.Log {
		values[m.lagSeconds], values[m.lagBytes], values[m.retained] = s.Lag.Seconds(), float64(s.LagBytes), float64(s.Slot.RetainedBytes)
	}
	if s.Slot.HeadroomBytes != nil {
		values[m.headroom] = float64(*s.Slot.HeadroomBytes)
	}
	return values
}
