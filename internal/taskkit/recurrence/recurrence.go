// Package recurrence validates the rule of a recurring task, and computes its occurrences.
package recurrence

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
	_ "time/tzdata" // all workers must accept the same zones, also in images without a zone database
	"unicode"
	"unicode/utf8"
)

const (
	maxInterval = 3650 * 24 * time.Hour
	maxName     = 255
)

// Rule is a cron expression with an optional time zone, or an interval.
type Rule struct {
	Cron, Zone string
	Every      time.Duration
}

// Off reports whether the expression is "-", which has no occurrences. Its zone is ignored.
func (r Rule) Off() bool { return strings.TrimSpace(r.Cron) == "-" && r.Every == 0 }

// Next returns the first occurrence after a time, or the zero time if the rule is off.
type Next func(after time.Time) time.Time

// Error describes an invalid Rule.
type Error struct {
	// Key is "cron", "zone" or "every", or empty if the error concerns their combination.
	Key     string
	Message string
}

func (e *Error) Error() string { return strings.TrimSpace(e.Key + " " + e.Message) }

// Parse validates the rule. An error has the type *Error.
func (r Rule) Parse() (Next, error) {
	switch {
	case (r.Cron == "") == (r.Every == 0):
		return nil, &Error{"", "exactly one of a cron expression and an interval is required"}
	case r.Off():
		return func(time.Time) time.Time { return time.Time{} }, nil
	case r.Cron != "":
		return r.parseCron()
	case r.Zone != "":
		return nil, &Error{"zone", "applies only to a cron expression"}
	case r.Every < time.Second || r.Every > maxInterval || r.Every%time.Second != 0:
		return nil, &Error{"every", "must be a whole number of seconds, from 1 second to 3650 days"}
	}
	seconds := int64(r.Every / time.Second)
	return func(after time.Time) time.Time { return time.Unix((after.Unix()/seconds+1)*seconds, 0) }, nil
}

// NextRuns describes the next three occurrences in the rule's zone. It returns none if the rule is invalid or off.
func (r Rule) NextRuns(after time.Time) (runs []string) {
	next, err := r.Parse()
	if err != nil || r.Off() {
		return nil
	}
	zone, _ := time.LoadLocation(r.Zone) // Parse has checked it
	for range 3 {
		after = next(after)
		runs = append(runs, after.In(zone).Format("Mon 2006-01-02 15:04:05 MST"))
	}
	return runs
}

// String describes the rule for display.
func (r Rule) String() string {
	if r.Off() {
		return "off"
	}
	if r.Cron != "" {
		return r.Cron + " (" + cmp.Or(r.Zone, "UTC") + ")"
	}
	text := r.Every.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, zero) {
			text = text[:len(text)-2]
		}
	}
	return "every " + text
}

// Interval converts a number of seconds without overflow. A number that is not a valid interval
// becomes -1 s, which Parse refuses. Zero means no interval.
func Interval(seconds float64) time.Duration {
	if seconds < 0 || seconds > maxInterval.Seconds() || seconds != math.Trunc(seconds) {
		return -time.Second
	}
	return time.Duration(seconds) * time.Second
}

// CheckName refuses a name or task type that some database cannot store or compare exactly.
func CheckName(name string) error {
	switch n := utf8.RuneCountInString(name); {
	case n == 0 || n > maxName:
		return fmt.Errorf("has %d characters; expected 1 to %d", n, maxName)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) || strings.TrimSpace(name) != name:
		return errors.New("must be UTF-8 without control characters, and without a space at either end")
	}
	return nil
}
