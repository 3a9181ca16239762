package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/internal/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// parseWhere checks a filter before any connection is made.
func parseWhere(where string) (filter.Filter, error) {
	f, err := filter.Parse(where)
	if err != nil {
		return f, outrider.WithHint(usagef("--where: %w", err), filter.Hint)
	}
	return f, nil
}

func checkPageLimit(n int) error {
	if n < 1 || n > store.MaxRows {
		return usagef("--limit must be between 1 and %d, got %d", store.MaxRows, n)
	}
	return nil
}

// refreshing holds the flags of a command that polls.
type refreshing struct {
	Interval time.Duration `default:"2s" help:"Time between polls, at least 100ms."`
	Once     bool          `help:"Print once and exit."`
}

// Validate is called by kong.
func (r *refreshing) Validate() error {
	if r.Interval < 100*time.Millisecond {
		return usagef("--interval must be at least 100ms, got %s", r.Interval)
	}
	return nil
}

// repeat polls until it is interrupted. After the first success, it reports errors
// and continues, unless they are of type *ended.
func (r *refreshing) repeat(t *selectedTable, poll func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(t.ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	for first := true; ctx.Err() == nil; first = false {
		switch err := poll(ctx); {
		case ctx.Err() != nil:
		case errors.Is(err, ops.ErrInvalid):
			return exitFor(err)
		case r.Once, first && err != nil, errors.As(err, new(*ended)):
			return err
		case err != nil:
			t.say("warning: the output is out of date, retrying: %s", line(t.redact(err.Error()), 500))
		}
		ctxtime.Sleep(ctx, r.Interval)
	}
	return nil
}

// outputError makes a failed write end refreshing.repeat.
func outputError(err error) error {
	if err != nil {
		return &ended{err, exitFailed}
	}
	return nil
}
