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

// runQuery calls one method of the selected source.
func runQuery[Request, Result any](
	a *app, s *selection, method func(service, context.Context, Request) (Result, error), r Request,
) (result Result, err error) {
	err = withService(a, s, canInspect, func(q service) error {
		ctx, cancel := context.WithTimeout(a.ctx, openTimeout)
		defer cancel()
		result, err = method(q, ctx, r)
		return err
	})
	return result, exitFor(err)
}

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

// rowCommand returns a command whose argument is a row ID.
func (s *selection) rowCommand(name, row string) string {
	if row != "" && row[0] == '-' {
		return "outrider " + name + s.flags() + " -- " + quote(printable(row))
	}
	return "outrider " + name + " " + quote(printable(row)) + s.flags()
}

func (s *selection) redriveCommand(where string) string {
	return "outrider redrive" + option("where", where) + " --dry-run" + s.flags()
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
func (r *refreshing) repeat(a *app, poll func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(a.ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	for first := true; ctx.Err() == nil; first = false {
		switch err := poll(ctx); {
		case ctx.Err() != nil:
		case errors.Is(err, ops.ErrInvalid):
			return exitFor(err)
		case r.Once, first && err != nil, errors.As(err, new(*ended)):
			return err
		case err != nil:
			a.say("warning: the output is out of date, retrying: %s", line(a.redact(err.Error()), 500))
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
