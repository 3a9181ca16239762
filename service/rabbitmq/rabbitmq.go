// Package rabbitmq adds RabbitMQ destinations to package service.
//
//	service.Config{Drivers: []service.Driver{rabbitmq.Driver{}}, ...}
package rabbitmq

import (
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/rabbitsink"
	"github.com/outrider-dev/outrider/sink"
	"log/slog"
)

// Driver is the service.Driver for RabbitMQ.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Sinks["rabbitmq"] = newSink
}

func newSink(d config.Destination, _ *slog.Logger) driverkit.Sink {
	c := d.RabbitMQ
	cfg := rabbitsink.Config{
		URLs: c.URLs, Name: c.Name, User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		Places: d.Rules(), ConfirmTimeout: c.ConfirmTimeout, MaxInFlight: c.MaxInFlight, TLS: driverkit.TLS(c.TLS),
	}
	return driverkit.Sink{Open: func() (sink.Sink, error) { return rabbitsink.New(cfg) }, MaxBytes: 16 << 20}
}
