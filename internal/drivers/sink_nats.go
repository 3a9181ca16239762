package drivers

import (
	"log/slog"

	"github.com/outrider-dev/outrider/internal/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/natssink"
	"github.com/outrider-dev/outrider/sink"
)

func natsDriver(c *config.NATS, d config.Destination, log *slog.Logger) sinkDriver {
	cfg := natssink.Config{
		URLs: c.URLs, Name: c.Name, Destination: d.Name, Subjects: d.Rules(), Stream: c.Stream, AckTimeout: c.AckTimeout, MaxInFlight: c.MaxInFlight,
		User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		Token: c.Token.Reveal(), TokenSource: c.Token.Source(), TLSFirst: c.TLSFirst,
		NKeyFile: string(c.NKeyFile), CredsFile: string(c.CredsFile), InboxPrefix: c.InboxPrefix, TLS: TLS(c.TLS), Logger: log,
	}
	return sinkDriver{open: func() (sink.Sink, error) { return natssink.New(cfg) }, validate: cfg.Validate, maxBytes: 1 << 20, compared: &messages.Keys{}}
}
