package drivers

import (
	"context"
	"net/netip"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

func httpDriver(c *config.HTTP, d config.Destination) driverkit.Sink {
	return driverkit.Sink{
		Open: func() (sink.Sink, error) { return newHTTP(c, d) },
		Reach: func(ctx context.Context) error {
			s, err := newHTTP(c, d)
			if err != nil {
				return err
			}
			defer s.Close(ctx) //nolint:errcheck // nothing was sent
			return s.Reach(ctx)
		},
	}
}

func newHTTP(c *config.HTTP, d config.Destination) (*httpsink.Sink, error) {
	cfg, err := httpConfig(c, d)
	if err != nil {
		return nil, err
	}
	return httpsink.New(cfg)
}

func httpConfig(c *config.HTTP, d config.Destination) (httpsink.Config, error) {
	cfg := httpsink.Config{
		URLs: d.Rules(), Format: httpsink.Format(c.Format), Source: c.Source, Headers: map[string]string{},
		Timeout: c.Timeout, MaxPerHost: c.MaxPerHost, MaxPerSecond: c.MaxPerSecond, MaxInFlight: c.MaxInFlight, TLS: driverkit.TLS(c.TLS),
		Success: c.Success, AnswerType: c.AnswerType, HeaderSources: map[string]secret.Source{},
	}
	loaded := httpsink.Config{Headers: cfg.Headers}
	for _, key := range c.Secrets {
		loaded.Secrets = append(loaded.Secrets, key.Reveal())
		if source := key.Source(); source != nil {
			cfg.SecretSources = append(cfg.SecretSources, source)
		} else {
			cfg.Secrets = append(cfg.Secrets, key.Reveal())
		}
	}
	for _, h := range c.Headers {
		cfg.Headers[h.Name] = h.Value.Reveal()
		if source := h.Value.Source(); source != nil {
			cfg.HeaderSources[h.Name] = source
		}
	}
	for _, a := range c.Allow {
		p, err := netip.ParsePrefix(a)
		if err != nil {
			return cfg, err
		}
		cfg.Allow = append(cfg.Allow, p)
	}
	// The sink checks a source only when it sends, but a bad value should prevent startup.
	_, err := httpsink.New(loaded)
	return cfg, err
}

// OpenTaskSink returns the HTTP client of a worker. It makes no connection. table is the mapping of
// its source, and may be nil.
func OpenTaskSink(w config.Worker, table *rowstore.Table) (*httpsink.TaskSink, error) {
	target := w.Endpoint()
	base, err := httpConfig(target.HTTP, target)
	if err != nil {
		return nil, err
	}
	calls := w.Calls(table)
	return httpsink.NewTaskSink(httpsink.TaskConfig{Config: base, Timeouts: calls.Timeouts, SendIDs: calls.SendIDs, UniqueIn: calls.UniqueIn,
		Unavailable: w.HTTP.Unavailable, AcceptPages: !w.HTTP.RejectPages})
}
