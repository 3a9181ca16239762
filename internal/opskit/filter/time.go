package filter

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	day     = 24 * time.Hour
	maxDays = 36500
)

// instant is a fixed time or an age. The zero value is an open end of a range.
type instant struct {
	text  string
	fixed time.Time
	age   time.Duration
}

func (i instant) relative() bool { return i.text != "" && i.fixed.IsZero() }

func (i instant) at(now time.Time) time.Time {
	if i.relative() {
		return now.Add(-i.age)
	}
	return i.fixed
}

var timeLayouts = []string{
	time.RFC3339, "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly,
}

// The console and the commands print times such as 2026-01-31 09:00:00 UTC. In the fields that take
// a time, restOfTime matches the spaces within such a value, so that it can be pasted without quotes.
var (
	timeFields = []string{"since", "until", "created", "failed"}
	restOfTime = regexp.MustCompile(`(?i)^ (?:\d\d:\d\d|UTC\b)`)
)

func parseInstant(s string) (instant, bool) {
	if s == "" {
		return instant{}, true
	}
	if age, ok := parseAge(strings.ToLower(s)); ok {
		return instant{text: strings.ToLower(s), age: age}, true
	}
	s = strings.Replace(strings.TrimSuffix(strings.ToUpper(s), " UTC"), " ", "T", 1)
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, s); err == nil {
			t = t.UTC()
			return instant{text: t.Format(time.RFC3339Nano), fixed: t}, t.Year() >= 1000 && t.Year() <= 9999
		}
	}
	return instant{}, false
}

// parseAge accepts "now" and Go durations, optionally preceded by whole days.
func parseAge(s string) (time.Duration, bool) {
	if s == "now" {
		return 0, true
	}
	var days uint64
	if count, rest, ok := strings.Cut(s, "d"); ok {
		var err error
		if days, err = strconv.ParseUint(count, 10, 64); err != nil || days > maxDays {
			return 0, false
		}
		s = "0s" + rest
	}
	d, err := time.ParseDuration(s)
	return time.Duration(days)*day + d, err == nil && d >= 0 && d <= maxDays*day
}

func sinceValue(parts []string) (value, bool) {
	i, ok := parseInstant(parts[0])
	return value{text: i.text, since: i}, ok && len(parts) == 1 && i.text != ""
}

func untilValue(parts []string) (value, bool) {
	v, ok := sinceValue(parts)
	return value{text: v.text, until: v.since}, ok
}

func periodValue(parts []string) (value, bool) {
	if t, err := time.Parse(time.DateOnly, parts[0]); err == nil && len(parts) == 1 {
		parts = append(parts, t.Add(day).Format(time.DateOnly))
	}
	if len(parts) != 2 || parts[0]+parts[1] == "" {
		return value{}, false
	}
	since, sinceOK := parseInstant(parts[0])
	until, untilOK := parseInstant(parts[1])
	anyTime := time.Unix(0, 0)
	reversed := until.text != "" && since.relative() == until.relative() && !since.at(anyTime).Before(until.at(anyTime))
	return value{text: since.text + ".." + until.text, since: since, until: until}, sinceOK && untilOK && !reversed
}

func (v *value) hasTime(t, now time.Time) bool {
	return (v.since.text == "" || !t.Before(v.since.at(now))) && (v.until.text == "" || t.Before(v.until.at(now)))
}
