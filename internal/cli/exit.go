package cli

import (
	"errors"

	"github.com/outrider-dev/outrider/ops"
)

// The additional exit codes of commands that change events.
const (
	exitPartial          = 3
	exitRefused          = 4
	exitAwaitingApproval = 5
)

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
