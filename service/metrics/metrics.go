// Package metrics adds Prometheus metrics to package service, for Service.HealthHandler and the
// setting listen. It links the Prometheus client, which imports expvar. That package registers
// /debug/vars on http.DefaultServeMux, and the page shows the program's command line.
//
//	service.Config{Drivers: []service.Driver{metrics.Driver{}}, ...}
package metrics

import (
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/app/drivers/promregistry"
)

// Driver is the service.Driver for Prometheus metrics.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Metrics = func(version string) driverkit.Registry { return promregistry.New(version) }
}
