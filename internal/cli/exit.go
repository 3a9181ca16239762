package cli

import (
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

// The exit codes. migrate status and doctor have some of their own.
const (
	exitOK               = 0
	exitFailed           = 1
	exitUsage            = 2
	exitPartial          = 3
	exitRefused          = 4
	exitAwaitingApproval = 5
)

// ended is an error with its own exit code. If err is nil, the result has reported everything.
type ended struct {
	err  error
	code int
}

func (e *ended) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *ended) Unwrap() error { return e.err }

// usageError is a mistake in the arguments of a command.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }

// usagef formats a usageError.
func usagef(format string, args ...any) error {
	return &usageError{fmt.Errorf(format, args...)}
}

// usageOf marks an error as a usageError, and keeps its hint.
func usageOf(err error) error {
	return outrider.WithHint(&usageError{err}, outrider.Hint(err))
}

// withExitCode applies exitFor to the error of a command.
func withExitCode[T any](v T, err error) (T, error) { return v, exitFor(err) }

// exitFor gives an error of package ops the exit code of its kind.
func exitFor(err error) error {
	switch {
	case errors.Is(err, ops.ErrInvalid):
		return &ended{err, exitUsage}
	case errors.Is(err, ops.ErrRefused):
		return &ended{err, exitRefused}
	default:
		return err
	}
}
