// Package nats adds NATS JetStream destinations to package service.
//
//	service.Config{Drivers: []service.Driver{nats.Driver{}}, ...}
package nats

import (
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/natssink"
	"github.com/outrider-dev/outrider/sink"
)

// Driver is the service.Driver for NATS JetStream.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Sinks["nats"] = newSink
}

func newSink(d config.Destination, log *slog.Logger) driverkit.Sink {
	c := d.NATS
	cfg := natssink.Config{
		URLs: c.URLs, Name: c.Name, Destination: d.Name, Subjects: d.Rules(), Stream: c.Stream, AckTimeout: c.AckTimeout, MaxInFlight: c.MaxInFlight,
		User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		Token: c.Token.Reveal(), TokenSource: c.Token.Source(), TLSFirst: c.TLSFirst,
		NKeyFile: string(c.NKeyFile), CredsFile: string(c.CredsFile), InboxPrefix: c.InboxPrefix, TLS: driverkit.TLS(c.TLS), Logger: log,
	}
	return driverkit.Sink{Open: func() (sink.Sink, error) { return natssink.New(cfg) }, Validate: cfg.Validate, MaxBytes: 1 << 20, Compared: &messages.Keys{}}
}
