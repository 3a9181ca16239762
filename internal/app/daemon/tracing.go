package daemon

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/sink"
)

// traceSinks replaces the sinks with ones that record spans, if tracing is configured.
func (d *Daemon) traceSinks(ctx context.Context, c *config.Config, sinks map[string]sink.Sink) error {
	if c.Tracing == nil {
		return nil
	}
	if strings.EqualFold(strings.TrimSpace(os.Getenv("OTEL_SDK_DISABLED")), "true") {
		d.log.Info("tracing is disabled by OTEL_SDK_DISABLED")
		return nil
	}
	tracer, err := driverkit.Of(c.Drivers).Tracing(ctx, c, d.version, d.log)
	if err != nil {
		return outrider.WithHint(fmt.Errorf("tracing: %w", err), "correct the tracing block of the configuration")
	}
	d.workerCleanups.add("tracing", tracer.Close)
	targets := slices.Clone(c.Destinations)
	for _, w := range c.Workers {
		targets = append(targets, w.Endpoint())
	}
	for _, dest := range targets {
		for _, name := range []string{dest.Name, dest.DeadLetters().Name} {
			if s := sinks[name]; s != nil {
				sinks[name] = tracer.Wrap(s, dest, name)
			}
		}
	}
	return nil
}
