package command

import (
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

// The exit codes. migrate status and doctor have some of their own.
const (
	ExitOK               = 0
	ExitFailed           = 1
	ExitUsage            = 2
	ExitPartial          = 3
	exitRefused          = 4
	ExitAwaitingApproval = 5
)

// ExitError is an error with its own exit code. If err is nil, the result has reported everything.
type ExitError struct {
	Err  error
	Code int
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

// UsageError is a mistake in the arguments of a command.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }

// Usagef formats a UsageError.
func Usagef(format string, args ...any) error {
	return &UsageError{fmt.Errorf(format, args...)}
}

// AsUsage marks an error as a UsageError, and keeps its hint.
func AsUsage(err error) error {
	return outrider.WithHint(&UsageError{err}, outrider.Hint(err))
}

// WithExitCode applies ExitFor to the error of a command.
func WithExitCode[T any](v T, err error) (T, error) { return v, ExitFor(err) }

// ExitFor gives an error of package ops the exit code of its kind.
func ExitFor(err error) error {
	switch {
	case errors.Is(err, ops.ErrInvalid):
		return &ExitError{err, ExitUsage}
	case errors.Is(err, ops.ErrRefused):
		return &ExitError{err, exitRefused}
	default:
		return err
	}
}
