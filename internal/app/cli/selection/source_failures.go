package selection

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/drivers"
)

// SourceFailures collects the errors of a command that continues with its other sources.
type SourceFailures struct {
	messages []string
	hint     string
}

// Add records the error of a subject. The flags select its source in the hint.
func (f *SourceFailures) Add(subject string, err error, flags string) {
	f.messages = append(f.messages, fmt.Sprintf("%s: %v", subject, err))
	f.hint = cmp.Or(f.hint, output.Runnable(outrider.Hint(drivers.Explain(err)), flags))
}

// Err returns all errors as one, with the first hint, or nil.
func (f *SourceFailures) Err() error {
	if len(f.messages) == 0 {
		return nil
	}
	return outrider.WithHint(errors.New(output.Printable(strings.Join(f.messages, "; "))), f.hint)
}
