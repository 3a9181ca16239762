package drivers

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/sink"
)

// sinkCheckTimeout limits CheckSink.
const sinkCheckTimeout = 10 * time.Second

// OpenSink opens a destination's sink. A log destination without a file writes to stdout.
func OpenSink(d config.Destination, stdout io.Writer, log *slog.Logger) (sink.Sink, error) {
	s, err := sinkDriverOf(d, stdout, log).Open()
	if err != nil {
		return nil, Explain(err)
	}
	return s, nil
}

// CheckSink checks whether a sink's destination is usable, if the sink supports such a check.
func CheckSink(ctx context.Context, s sink.Sink) error {
	checker, ok := s.(sink.Checker)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sinkCheckTimeout)
	defer cancel()
	err := checker.Check(ctx)
	if errors.Is(err, context.DeadlineExceeded) && outrider.Hint(err) == "" {
		err = outrider.WithHint(err, "the destination did not respond in time; check the address and that the server is running")
	}
	return Explain(err)
}

// ChecksInBackground reports whether a relay may use a destination's sink while CheckSink runs.
func ChecksInBackground(d config.Destination) bool {
	return sinkDriverOf(d, nil, slog.New(slog.DiscardHandler)).CheckInBackground
}

// checkSinkSettings validates the settings of a destination's sinks. It has no effects.
func checkSinkSettings(ctx context.Context, d config.Destination) error {
	if d.DeadLetter != nil {
		if err := checkSinkSettings(ctx, d.DeadLetters()); err != nil {
			return err
		}
	}
	driver := sinkDriverOf(d, nil, slog.New(slog.DiscardHandler))
	if driver.Validate != nil {
		return driver.Validate()
	}
	s, err := driver.Open()
	if err == nil {
		_ = s.Close(ctx) // it has no connections
	}
	return err
}

func reachDestination(ctx context.Context, d config.Destination, log *slog.Logger) error {
	if reach := sinkDriverOf(d, nil, log).Reach; reach != nil {
		return Explain(reach(ctx))
	}
	s, err := OpenSink(d, nil, log)
	if err != nil {
		return err
	}
	defer s.Close(ctx) //nolint:errcheck // nothing was sent
	return CheckSink(ctx, s)
}
