package inspect

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// parseWhere checks a filter before any connection is made.
func parseWhere(where string) (filter.Filter, error) {
	f, err := filter.Parse(where)
	if err != nil {
		return f, outrider.WithHint(command.Usagef("--where: %w", err), filter.Hint)
	}
	return f, nil
}

func checkPageLimit(n int) error {
	if n < 1 || n > store.MaxRows {
		return command.Usagef("--limit must be between 1 and %d, got %d", store.MaxRows, n)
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
		return command.Usagef("--interval must be at least 100ms, got %s", r.Interval)
	}
	return nil
}

// repeat polls until it is interrupted. After the first success, it reports errors
// and continues, unless they are of type *ended.
func (r *refreshing) repeat(t *selection.Table, poll func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(t.Ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	for first := true; ctx.Err() == nil; first = false {
		switch err := poll(ctx); {
		case ctx.Err() != nil:
		case errors.Is(err, ops.ErrInvalid):
			return command.ExitFor(err)
		case r.Once, first && err != nil, errors.As(err, new(*command.ExitError)):
			return err
		case err != nil:
			t.Say("warning: the output is out of date, retrying: %s", output.Line(t.Redact(err.Error()), 500))
		}
		ctxtime.Sleep(ctx, r.Interval)
	}
	return nil
}

// outputError makes a failed write end refreshing.repeat.
func outputError(err error) error {
	if err != nil {
		return &command.ExitError{Err: err, Code: command.ExitFailed}
	}
	return nil
}
