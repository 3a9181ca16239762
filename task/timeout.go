package task

import (
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/sink"
)

// timeoutError is the cause with which a timeout ends a handler's context. Libraries such as net/http
// return that cause, so it behaves like context.DeadlineExceeded.
type timeoutError struct{ detail string }

func (e timeoutError) Error() string { return cause.TaskTimedOut + e.detail }
func (timeoutError) Unwrap() error   { return context.DeadlineExceeded }
func (timeoutError) Timeout() bool   { return true }
func (timeoutError) Temporary() bool { return true }

// withCause returns the error of a handler whose context has ended.
func withCause(ctx context.Context, err error) error {
	why := context.Cause(ctx)
	timedOut := errors.As(why, new(timeoutError))
	switch {
	case timedOut && (errors.Is(err, ctx.Err()) || errors.Is(err, why)):
		return afterTimeout(ctx, err)
	case errors.Is(err, ctx.Err()):
		return why
	}
	return fmt.Errorf("%w: %w", why, err)
}

// afterTimeout keeps the text and the delay of an error that wraps the timeout. It uses an attempt even
// if it is a postponement, because a call that always takes too long would be repeated without end.
func afterTimeout(ctx context.Context, err error) error {
	f, why := *taskfail.Of(err), context.Cause(ctx)
	if f.Kind != taskfail.Reject {
		f.Kind, f.Class = taskfail.Retry, sink.ClassOther
	}
	f.Err = why
	if text := err.Error(); text != ctx.Err().Error() && text != why.Error() {
		f.Err = fmt.Errorf("%w: %w", why, err)
	}
	return &f
}
