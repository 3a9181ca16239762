package driverkit

import (
	"net/http"
	"time"

	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// OtherType is the label of the event types that have no label of their own. It equals relayprom.Other.
const OtherType = "other"

// Registry has the metrics of one daemon. A reload creates a new one.
type Registry interface {
	Register(Collector) error
	// Relay registers the metrics of a source's relay or workers.
	Relay(source string, eventTypes []string) (RelayMetrics, error)
	// Tasks registers the metrics of a source's task types, and returns the function that counts an attempt.
	Tasks(source string) (func(*store.Task, store.Outcome, time.Duration), error)
	// Handler serves /metrics.
	Handler() http.Handler
}

// RelayMetrics has the methods of relayprom.Metrics.
type RelayMetrics interface {
	Hooks() relay.Hooks
	WatchHealth(func() relay.Health)
}

// Metric describes a gauge, or a counter if its name ends with _total.
type Metric struct {
	Name, Help string
	// Labels are the names of the labels whose values each sample supplies.
	Labels []string
	// Constant are the labels that all samples share.
	Constant map[string]string
}

// Report receives one sample, with a value for each of the metric's Labels.
type Report func(m *Metric, value float64, labels ...string)

// Collector is a part of the daemon that has metrics. It keeps the values itself, so that the
// daemon does not link a metrics library.
type Collector interface {
	// Describe returns every metric that Collect can report.
	Describe() []*Metric
	// Collect is called for each scrape, possibly concurrently. It must not wait for a database.
	Collect(Report)
}
