package daemon

import (
	"net/http"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// newRegistry returns the registry of the metrics driver, or one that discards everything.
func newRegistry(c *config.Config, version string) driverkit.Registry {
	if create := driverkit.Of(c.Drivers).Metrics; create != nil {
		return create(version)
	}
	return noMetrics{}
}

// collectsDatabaseMetrics is false if the results of those queries could not be read.
func collectsDatabaseMetrics(c *config.Config) bool {
	return c.ServesMetrics() && c.Metrics.DatabaseEvery > 0 && driverkit.Of(c.Drivers).Metrics != nil
}

// noMetrics is the driverkit.Registry and driverkit.RelayMetrics of a program without the metrics
// driver. Such a program cannot serve /metrics: listen and Service.HealthHandler both refuse it.
type noMetrics struct{}

func (noMetrics) Register(driverkit.Collector) error { return nil }

func (m noMetrics) Relay(string, []string) (driverkit.RelayMetrics, error) { return m, nil }

func (noMetrics) Tasks(string) (func(*store.Task, store.Outcome, time.Duration), error) {
	return func(*store.Task, store.Outcome, time.Duration) {}, nil
}

func (noMetrics) Handler() http.Handler { return http.NotFoundHandler() }

func (noMetrics) WatchHealth(func() relay.Health) {}

// Hooks sets those that the daemon wraps or calls.
func (noMetrics) Hooks() relay.Hooks {
	return relay.Hooks{Claim: func(string, int, time.Duration) {}, Event: func(string, *outrider.Record, relay.EventOutcome) {}}
}

// sharedLabels are the constant labels of a collector's metrics.
type sharedLabels map[string]string

// metric describes the metric outrider_NAME.
func (l sharedLabels) metric(name, help string, labels ...string) *driverkit.Metric {
	return &driverkit.Metric{Name: "outrider_" + name, Help: help, Labels: labels, Constant: l}
}

func boolValue(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
