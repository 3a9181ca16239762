package drivers

import (
	"log/slog"

	"github.com/outrider-dev/outrider/internal/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/redissink"
	"github.com/outrider-dev/outrider/sink"
)

func redisDriver(c *config.Redis, d config.Destination, log *slog.Logger) sinkDriver {
	cfg := redissink.Config{
		Addresses: c.Addresses, Cluster: c.Cluster, Master: c.Master, Database: c.Database, Name: c.Name,
		User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		SentinelUser: c.SentinelUser, SentinelPassword: c.SentinelPassword.Reveal(), SentinelPasswordSource: c.SentinelPassword.Source(),
		Streams: d.Rules(), MaxLen: int64(c.MaxLen), Replicas: c.Replicas, AcceptLoss: c.HasReplicas && c.Replicas == 0,
		Timeout: c.Timeout, MaxInFlight: c.MaxInFlight, TLS: TLS(c.TLS),
	}
	return sinkDriver{
		compared: &messages.Keys{},
		open: func() (sink.Sink, error) {
			redissink.LogTo(log) // applies to the whole process, so validate omits it
			return redissink.New(cfg)
		},
		validate: func() error {
			_, err := redissink.New(cfg)
			return err
		},
	}
}
