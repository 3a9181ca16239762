package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/drivers"
)

// sourceFailures collects the errors of a command that continues with its other sources.
type sourceFailures struct {
	messages []string
	hint     string
}

// add records the error of a subject. The flags select its source in the hint.
func (f *sourceFailures) add(subject string, err error, flags string) {
	f.messages = append(f.messages, fmt.Sprintf("%s: %v", subject, err))
	f.hint = cmp.Or(f.hint, runnable(outrider.Hint(drivers.Explain(err)), flags))
}

// err returns all errors as one, with the first hint, or nil.
func (f *sourceFailures) err() error {
	if len(f.messages) == 0 {
		return nil
	}
	return outrider.WithHint(errors.New(printable(strings.Join(f.messages, "; "))), f.hint)
}
