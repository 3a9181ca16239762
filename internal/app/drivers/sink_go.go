package drivers

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider"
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

// listenerDriver lets commands read a file that has a listener, but no relay other than the application's run it.
func listenerDriver(c *config.Listener) driverkit.Sink {
	driver := goDriver(&config.GoSink{Sink: c.Sink})
	if c.Sink == nil {
		driver.Reach = func(context.Context) error { return nil }
		driver.Open = func() (sink.Sink, error) {
			return nil, outrider.WithHint(errors.New("a listener runs only in its application's embedded mode"), "remove this destination from the file of a separate relay")
		}
	}
	return driver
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
