package recurrence

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

const (
	// searchYears exceeds the longest gap between two occurrences: 40 years, for February 29 on one weekday.
	searchYears = 50
	allHours    = 1<<24 - 1
)

// lastWeekday matches Spring's notation for the last such day of a month, as in 5L or FRIL.
var lastWeekday = regexp.MustCompile(`(?i)\b([0-7]|[a-z]{3})L\b`)

// zonedCron applies a time zone to an expression. The library matches only wall-clock times, given
// as UTC, because it would run a repeated time twice.
type zonedCron struct {
	spec *cron.SpecSchedule
	zone *time.Location
}

func (r Rule) parseCron() (Next, error) {
	spec, err := parseExpression(Portable(r.Cron))
	if err != nil {
		if translated, ok := withoutYear(r.Cron); ok {
			err = fmt.Errorf("it has the form of Quartz or EventBridge, with a year; write %q", translated)
		}
		return nil, &Error{"cron", fmt.Sprintf("is %.100q; %.200s", r.Cron, err)}
	}
	zone, err := time.LoadLocation(r.Zone)
	if err != nil || zone == time.Local { // instances can differ in their local zone
		return nil, &Error{"zone", fmt.Sprintf("is %.100q; expected an IANA time zone, such as Asia/Seoul or UTC", r.Zone)}
	}
	return zonedCron{spec, zone}.next, nil
}

func parseExpression(text string) (*cron.SpecSchedule, error) {
	fields := strings.Fields(text)
	options := cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.Extended
	switch {
	case strings.Contains(text, "TZ="):
		return nil, errors.New("set the time zone separately, as zone")
	case len(fields) == 5: // if both day fields are restricted, crontab requires either, and Spring both
		options |= cron.DowOrDom
	case len(fields) != 6 && (len(fields) != 1 || fields[0][0] != '@'):
		return nil, errors.New(`expected five fields as in "0 3 * * *", six with the seconds first, or a name such as @daily`)
	}
	fields[len(fields)-1] = lastWeekday.ReplaceAllString(fields[len(fields)-1], "$1#L")
	parsed, err := cron.MustNewParser(options).WithMaxSearchYears(searchYears).Parse(strings.Join(fields, " "))
	if err != nil {
		return nil, err
	}
	spec, ok := parsed.(*cron.SpecSchedule)
	// The library accepts a field of only commas, and would then search every second.
	if !ok || spec.Second == 0 || spec.Minute == 0 || spec.Hour == 0 || spec.Next(time.Unix(0, 0).UTC()).IsZero() {
		return nil, errors.New("no time matches it")
	}
	return spec, nil
}

// next searches one period of constant UTC offset after another. An expression that matches every
// hour follows the clock when it changes. For others, a skipped time occurs at the end of the gap,
// and a repeated time occurs only the first time.
func (c zonedCron) next(after time.Time) time.Time {
	hourly := c.spec.Hour&allHours == allHours
	at := after.In(c.zone)
	from := wallClock(at)
	if start, _ := at.ZoneBounds(); !hourly && !start.IsZero() {
		from = later(from, wallClock(start.Add(-time.Second)))
	}
	for {
		_, offset := at.Zone()
		_, end := at.ZoneBounds()
		if !end.IsZero() && !end.After(at) { // ZoneBounds can end a leap year one day early
			end = at.Add(24 * time.Hour)
		}
		if next := c.spec.Next(from).Add(-time.Duration(offset) * time.Second); end.IsZero() || next.Before(end) {
			return later(next, at)
		}
		if at = end; hourly {
			from = wallClock(at).Add(-time.Second)
		}
	}
}

// wallClock returns the UTC time that has the same date and clock reading as t.
func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
