// Package promregistry implements driverkit.Registry with the Prometheus client.
package promregistry

import (
	"net/http"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/relayprom"
	"github.com/outrider-dev/outrider/store"
)

// Registry implements driverkit.Registry.
type Registry struct{ *prometheus.Registry }

// New returns a registry that has the metrics of the build, the Go runtime and the process.
func New(version string) Registry {
	r := prometheus.NewRegistry()
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "outrider_build_info", Help: "Always 1. The version label identifies the Outrider build.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version()},
	})
	build.Set(1)
	r.MustRegister(build, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return Registry{r}
}

// Register implements driverkit.Registry.
func (r Registry) Register(c driverkit.Collector) error { return r.Registry.Register(Collector(c)) }

// Relay implements driverkit.Registry.
func (r Registry) Relay(source string, eventTypes []string) (driverkit.RelayMetrics, error) {
	m := relayprom.New(relayprom.Config{Source: source, EventTypes: eventTypes})
	return m, r.Registry.Register(m)
}

// Tasks implements driverkit.Registry.
func (r Registry) Tasks(source string) (func(*store.Task, store.Outcome, time.Duration), error) {
	m := relayprom.NewTasks(source)
	return m.Ended, r.Registry.Register(m)
}

// Handler implements driverkit.Registry.
func (r Registry) Handler() http.Handler {
	return promhttp.HandlerFor(r.Registry, promhttp.HandlerOpts{})
}

// Collector adapts a collector of the daemon to the Prometheus client.
func Collector(c driverkit.Collector) prometheus.Collector {
	a := adapter{c, map[*driverkit.Metric]*prometheus.Desc{}}
	for _, m := range c.Describe() {
		a.descriptions[m] = prometheus.NewDesc(m.Name, m.Help, m.Labels, m.Constant)
	}
	return a
}

type adapter struct {
	collector    driverkit.Collector
	descriptions map[*driverkit.Metric]*prometheus.Desc
}

func (a adapter) Describe(out chan<- *prometheus.Desc) {
	for _, d := range a.descriptions {
		out <- d
	}
}

func (a adapter) Collect(out chan<- prometheus.Metric) {
	a.collector.Collect(func(m *driverkit.Metric, value float64, labels ...string) {
		kind := prometheus.GaugeValue
		if strings.HasSuffix(m.Name, "_total") {
			kind = prometheus.CounterValue
		}
		out <- prometheus.MustNewConstMetric(a.descriptions[m], kind, value, labels...)
	})
}
