package drivers

import (
	"context"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/sink"
)

func goDriver(c *config.GoSink) driverkit.Sink {
	return driverkit.Sink{
		Open:     func() (sink.Sink, error) { return borrowedSink{c.Sink}, nil },
		Validate: func() error { return nil },
	}
}

// borrowedSink is a sink that its program closes. Relays, dead letters and doctor share it.
type borrowedSink struct{ sink.Sink }

func (borrowedSink) Close(context.Context) error { return nil }

// Check implements sink.Checker.
func (s borrowedSink) Check(ctx context.Context) error {
	if checker, ok := s.Sink.(sink.Checker); ok {
		return checker.Check(ctx)
	}
	return nil
}
