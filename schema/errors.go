package schema

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrUnknown reports that a Source has no schema for a type and version.
var ErrUnknown = errors.New("this version is not known yet")

// InvalidError reports that an event violates its schema. It contains field names
// but no values, so it does not reveal masked content.
type InvalidError struct {
	Ref Ref
	// Path is the JSON Pointer of the field, or "" for the whole payload.
	Path    string
	Problem string
}

func (e *InvalidError) Error() string {
	return fmt.Sprintf("schema %s: %.300s: %s", strings.TrimSuffix(e.Ref.String(), "/"), cmp.Or(e.Path, "payload"), e.Problem)
}

func invalidf(format string, args ...any) *InvalidError {
	return &InvalidError{Problem: fmt.Sprintf(format, args...)}
}

// within prepends a field to the path. e may be nil.
func (e *InvalidError) within(field string) *InvalidError {
	if e != nil {
		e.Path = pointer(field) + e.Path
	}
	return e
}

// of completes the error. It returns a nil interface if e is nil.
func (e *InvalidError) of(ref Ref) error {
	if e == nil {
		return nil
	}
	e.Ref = ref
	return e
}

var pointerEscaper = strings.NewReplacer("~", "~0", "/", "~1")

func pointer(field string) string { return "/" + pointerEscaper.Replace(field) }

// UnavailableError reports that a schema cannot be used yet. The event may be valid.
type UnavailableError struct {
	Ref Ref
	Err error

	retryAfter time.Duration
}

func (e *UnavailableError) Error() string {
	return fmt.Sprintf("schema %s is unavailable: %v", e.Ref, e.Err)
}

func (e *UnavailableError) Unwrap() error { return e.Err }

// RetryAfter returns the time until the result can change. It makes a relay delay
// the event instead of failing it.
func (e *UnavailableError) RetryAfter() time.Duration { return e.retryAfter }
