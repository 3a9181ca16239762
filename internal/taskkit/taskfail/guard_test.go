package taskfail

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

func TestGuardReturnsAReadableError(t *testing.T) {
	var nilPointer error = (*url.Error)(nil)
	for name, test := range map[string]struct {
		err  error
		want string
	}{
		"no cause":           {&Failure{Kind: Reject}, "unspecified error"},
		"nil pointer":        {nilPointer, "error of type *url.Error"},
		"wrapped":            {fmt.Errorf("call: %w", nilPointer), "cannot read"},
		"in a failure":       {fmt.Errorf("call: %w", &Failure{Err: nilPointer}), "cannot read"},
		"behind the failure": {fmt.Errorf("%w, %w", &Failure{}, nilPointer), "cannot read"},
	} {
		err := Guard(slog.New(slog.DiscardHandler), "", "", func() error { return test.err })
		if errors.Is(err, io.EOF) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %q, want %q", name, err, test.want)
		}
	}
}
