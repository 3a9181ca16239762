// Package redis adds Redis Streams destinations to package service.
//
//	service.Config{Drivers: []service.Driver{redis.Driver{}}, ...}
package redis

import (
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/redissink"
	"github.com/outrider-dev/outrider/sink"
)

// Driver is the service.Driver for Redis Streams.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Sinks["redis"] = newSink
}

func newSink(d config.Destination, log *slog.Logger) driverkit.Sink {
	c := d.Redis
	cfg := redissink.Config{
		Addresses: c.Addresses, Cluster: c.Cluster, Master: c.Master, Database: c.Database, Name: c.Name,
		User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		SentinelUser: c.SentinelUser, SentinelPassword: c.SentinelPassword.Reveal(), SentinelPasswordSource: c.SentinelPassword.Source(),
		Streams: d.Rules(), MaxLen: int64(c.MaxLen), Replicas: c.Replicas, AcceptLoss: c.HasReplicas && c.Replicas == 0,
		Timeout: c.Timeout, MaxInFlight: c.MaxInFlight, TLS: driverkit.TLS(c.TLS),
	}
	return driverkit.Sink{
		Compared: &messages.Keys{},
		Open: func() (sink.Sink, error) {
			redissink.LogTo(log) // applies to the whole process, so validate omits it
			return redissink.New(cfg)
		},
		Validate: func() error {
			_, err := redissink.New(cfg)
			return err
		},
	}
}
