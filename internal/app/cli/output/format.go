package output

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// Table writes rows in columns.
func Table(w io.Writer, rows ...[]string) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, r := range rows {
		fmt.Fprintln(t, Printable(strings.Join(r, "\t")))
	}
	_ = t.Flush() // into memory: see app.print
}

// Age returns a duration with at most two units, or "-" unless it is positive.
func Age(d time.Duration) string {
	switch {
	case d <= 0:
		return "-"
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Round(100 * time.Millisecond).String()
	}
	return words.Age(d)
}

// When returns a time relative to now, or "-" for the zero time.
func When(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return words.Relative(t)
}

// Duration converts the seconds in a result of package ops. Like time.Time.Sub, it saturates.
func Duration(seconds float64) time.Duration {
	ns := math.Round(seconds * float64(time.Second))
	if ns >= math.MaxInt64 {
		return math.MaxInt64
	}
	return time.Duration(max(ns, math.MinInt64))
}

// Count shows a number and whether it is approximate or a lower bound.
func Count(c store.Count) string {
	if c.Approximate {
		return fmt.Sprintf("~%d", c.N)
	}
	if c.Estimate {
		return fmt.Sprintf("%d+", c.N)
	}
	return fmt.Sprint(c.N)
}

// Stamp returns an exact time, for output that is a record, or "-" for the zero time.
func Stamp(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}

// Line makes one line of a text that may have several or be long, and harmless
// to a terminal.
func Line(s string, most int) string {
	s = Printable(strings.Join(strings.Fields(s), " "))
	if r := []rune(s); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return s
}

// Printable takes out what a terminal would act on: texts come from events.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' && r != '\n' && r != '\t' || r >= 0x7f && r < 0xa0 {
			return '�'
		}
		return r
	}, s)
}

// Plural returns a number with the matching form of a noun.
func Plural(n int, one, many string) string {
	if n == 1 {
		return fmt.Sprintf("%d %s", n, one)
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Seconds converts a duration for JSON.
func Seconds(d time.Duration) float64 { return d.Round(time.Microsecond).Seconds() }

// Payload returns the payload as text if it is valid UTF-8, and as bytes otherwise.
func Payload(content []byte) (*string, []byte) {
	if utf8.Valid(content) {
		return new(string(content)), nil
	}
	return nil, content
}

// Instant is printed whatever its year: package time refuses those beyond 9999,
// which a row written by hand may have.
type Instant struct{ time.Time }

// MarshalJSON implements json.Marshaler.
func (t Instant) MarshalJSON() ([]byte, error) { return json.Marshal(t.Format(time.RFC3339Nano)) }

// TimeOrNil returns nil for the zero time.
func TimeOrNil(t time.Time) *Instant {
	if t.IsZero() {
		return nil
	}
	return &Instant{t.UTC()}
}
