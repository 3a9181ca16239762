// Package untrusted holds stored text that a destination or task handler wrote, and that
// can therefore quote a payload.
package untrusted

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// Text is an error that is stored apart from its event. Formatting it yields its summary,
// and encoding it as JSON yields an empty object.
type Text struct{ text string }

// New wraps text.
func New(text string) Text { return Text{text} }

type restrictedKey struct{}

// Restrict returns a context that records whether masking rules apply to its caller.
func Restrict(ctx context.Context, restricted bool) context.Context {
	return context.WithValue(ctx, restrictedKey{}, restricted)
}

// Visible returns what the caller in ctx may read. Under any masking rule that is the
// summary, because the event's masked values are unknown.
func (t Text) Visible(ctx context.Context) string {
	if restricted, _ := ctx.Value(restrictedKey{}).(bool); restricted {
		return t.String()
	}
	return t.text
}

// String returns the summary, which every caller may read.
func (t Text) String() string { return errtext.Summary(t.text) }

// Scan implements sql.Scanner.
func (t *Text) Scan(value any) error {
	var s sql.NullString
	err := s.Scan(value)
	t.text = s.String
	return err
}
