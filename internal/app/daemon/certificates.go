package daemon

import (
	"context"
	"log/slog"
	"sync"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
)

// certificates watches the files of all tls blocks, and exports their state.
type certificates struct {
	watchers               map[string]*tlsfiles.Watcher // by owner
	invalid, start, expiry *driverkit.Metric
}

func newCertificates(blocks []config.TLSBlock, log *slog.Logger) *certificates {
	gauge := func(name, help string) *driverkit.Metric {
		return sharedLabels{}.metric("tls_"+name, help, "owner")
	}
	c := &certificates{
		watchers: map[string]*tlsfiles.Watcher{},
		invalid:  gauge("files_invalid", "1 if the files of a tls block have been unusable for a minute, otherwise 0. The owner is, for example, admin or destination/orders."),
		start:    gauge("certificate_start_timestamp_seconds", "Start of the validity of the last valid cert_file."),
		expiry:   gauge("certificate_expiry_timestamp_seconds", "Expiry time of the last valid cert_file."),
	}
	for _, b := range blocks {
		if w := tlsfiles.NewWatcher(*driverkit.TLS(b.TLS), log.With("owner", b.Owner, "key", b.Path)); w != nil {
			c.watchers[b.Owner] = w
		}
	}
	return c
}

// run returns when ctx ends, or at once if there are no files.
func (c *certificates) run(ctx context.Context) {
	var running sync.WaitGroup
	for _, w := range c.watchers {
		running.Go(func() { w.Run(ctx) })
	}
	running.Wait()
}

// Describe implements driverkit.Collector.
func (c *certificates) Describe() []*driverkit.Metric {
	return []*driverkit.Metric{c.invalid, c.start, c.expiry}
}

// Collect implements driverkit.Collector.
func (c *certificates) Collect(report driverkit.Report) {
	for owner, w := range c.watchers {
		state := w.State()
		report(c.invalid, boolValue(state.Invalid), owner)
		if !state.NotAfter.IsZero() {
			report(c.start, float64(state.NotBefore.Unix()), owner)
			report(c.expiry, float64(state.NotAfter.Unix()), owner)
		}
	}
}
