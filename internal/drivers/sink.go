package drivers

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
)

// sinkCheckTimeout limits CheckSink.
const sinkCheckTimeout = 10 * time.Second

// sinkDriver opens and checks the sink of one destination. Only open is required.
type sinkDriver struct {
	open func() (sink.Sink, error)
	// validate checks the settings. It is needed if open has effects, such as connecting.
	validate func() error
	// reach is doctor's check of the destination. The default is open followed by CheckSink.
	reach func(context.Context) error
	// diagnose returns further findings for doctor.
	diagnose func(context.Context) ([]ops.Finding, error)
	// maxBytes is the configured size limit of a message, the broker's default, or 0 if there is none.
	maxBytes int64
	// checkInBackground is CloudSink.CheckInBackground.
	checkInBackground bool
	// compared is set if the sink implements readback.Sink. It names the sink's settings.
	compared *messages.Keys
}

// OpenSink opens a destination's sink. A log destination without a file writes to stdout.
func OpenSink(d config.Destination, stdout io.Writer, log *slog.Logger) (sink.Sink, error) {
	s, err := sinkDriverOf(d, stdout, log).open()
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
	return sinkDriverOf(d, nil, slog.New(slog.DiscardHandler)).checkInBackground
}

// checkSinkSettings validates the settings of a destination's sinks. It has no effects.
func checkSinkSettings(ctx context.Context, d config.Destination) error {
	if d.DeadLetter != nil {
		if err := checkSinkSettings(ctx, d.DeadLetters()); err != nil {
			return err
		}
	}
	driver := sinkDriverOf(d, nil, slog.New(slog.DiscardHandler))
	if driver.validate != nil {
		return driver.validate()
	}
	s, err := driver.open()
	if err == nil {
		_ = s.Close(ctx) // it has no connections
	}
	return err
}

func reachDestination(ctx context.Context, d config.Destination, log *slog.Logger) error {
	if reach := sinkDriverOf(d, nil, log).reach; reach != nil {
		return Explain(reach(ctx))
	}
	s, err := OpenSink(d, nil, log)
	if err != nil {
		return err
	}
	defer s.Close(ctx) //nolint:errcheck // nothing was sent
	return CheckSink(ctx, s)
}

// TLS converts a tls block. It returns nil if t is nil.
func TLS(t *config.TLS) *sink.TLS {
	if t == nil {
		return nil
	}
	return &sink.TLS{
		CAFile: string(t.CAFile), CertFile: string(t.CertFile), KeyFile: string(t.KeyFile),
		ServerName: t.ServerName, InsecureSkipVerify: t.InsecureSkipVerify,
	}
}
