package drivers

import (
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/rabbitsink"
	"github.com/outrider-dev/outrider/sink"
)

func rabbitMQDriver(c *config.RabbitMQ, d config.Destination) sinkDriver {
	cfg := rabbitsink.Config{
		URLs: c.URLs, Name: c.Name, User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		Places: d.Rules(), ConfirmTimeout: c.ConfirmTimeout, MaxInFlight: c.MaxInFlight, TLS: TLS(c.TLS),
	}
	return sinkDriver{open: func() (sink.Sink, error) { return rabbitsink.New(cfg) }, maxBytes: 16 << 20}
}
