package config

import (
	"time"

	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// Listener configures a [listener](listeners.md) of the application. Only embedded mode can serve it.
type Listener struct {
	// Timeout for one event. When it ends, the listener is interrupted, and an attempt is used.
	// `publish_timeout` is raised to three times this value.
	Timeout time.Duration `yaml:"timeout" default:"5m" min:"10ms" max:"1h"`

	// Maximum number of events that each instance passes to the listener at once. They have different keys.
	Concurrency int `yaml:"concurrency" default:"8" min:"1" max:"1000"`

	// Sink calls the application. Embedded mode sets it.
	Sink sink.Sink `json:"-"`
}

func (c *Listener) traits() sinkTraits {
	return sinkTraits{optionalTarget: true, timeoutKey: "timeout", timeout: c.Timeout,
		limits: relay.Limits{Concurrency: c.Concurrency, ConcurrencySetting: "listener.concurrency", ConcurrencyValue: c.Concurrency}}
}

// check makes room in a batch for the whole timeout of an event that starts late.
func (c *Listener) check(k *checker, path string, d *Destination) {
	d.PublishTimeout = max(d.PublishTimeout, 3*c.Timeout)
	if d.To != nil || len(d.Routes) > 0 || d.DeadLetter != nil {
		k.bad(path, "has no target, so it cannot be combined with to, routes or dead_letter; remove them, or give the listener another name than this destination")
	}
}

func (*Listener) applyURL(sinkURL) error { return nil }

func (*Listener) address(string) string { return "the application" }
