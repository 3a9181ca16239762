package recurrence_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestOccurrences(t *testing.T) {
	t.Parallel()
	const york, berlin = "America/New_York", "Europe/Berlin"
	for _, c := range []struct {
		name, cron, zone string
		every            time.Duration
		times            string // the start, followed by the occurrences
	}{
		{"interval", "", "", 5 * time.Minute, "2026-01-01T00:03:07.5Z 2026-01-01T00:05:00Z 2026-01-01T00:10:00Z"},
		{"zone", "0 3 * * *", "Asia/Seoul", 0, "2026-01-01T03:00:00+09:00 2026-01-02T03:00:00+09:00"},
		{"seconds", "*/20 * * * * ?", "", 0, "2026-01-01T00:00:39.9Z 2026-01-01T00:00:40Z 2026-01-01T00:01:00Z"},
		{"Sunday as 7", "0 0 9 ? * 7", "", 0, "2026-01-01T00:00:00Z 2026-01-04T09:00:00Z 2026-01-11T09:00:00Z"},
		{"range to Sunday", "0 0 9 * * SAT-SUN", "", 0, "2026-01-01T00:00:00Z 2026-01-03T09:00:00Z 2026-01-04T09:00:00Z 2026-01-10T09:00:00Z"},
		{"name", "@daily", berlin, 0, "2026-01-01T12:00:00Z 2026-01-02T00:00:00+01:00"},
		{"last day", "0 0 0 L * *", "", 0, "2026-02-01T00:00:00Z 2026-02-28T00:00:00Z"},
		{"last Friday", "0 0 0 * * 5L", "", 0, "2026-01-01T00:00:00Z 2026-01-30T00:00:00Z"},
		{"either day in crontab", "0 0 13 * FRI", "", 0, "2026-01-08T00:00:00Z 2026-01-09T00:00:00Z 2026-01-13T00:00:00Z"},
		{"both days in Spring", "0 0 0 13 * FRI", "", 0, "2026-01-08T00:00:00Z 2026-02-13T00:00:00Z"},
		{"leap years", "0 0 29 2 *", york, 0, "2096-03-01T00:00:00Z 2104-02-29T00:00:00-05:00"},
		{"end of a leap year", "0 12 * * *", york, 0, "2040-12-30T12:00:00-05:00 2040-12-31T12:00:00-05:00 2041-01-01T12:00:00-05:00"},
		{"gap", "30 2 * * *", york, 0, "2026-03-07T02:30:00-05:00 2026-03-08T03:00:00-04:00 2026-03-09T02:30:00-04:00"},
		{"several times in a gap", "0,30 2,3 * * *", york, 0, "2026-03-08T00:00:00-05:00 2026-03-08T03:00:00-04:00 2026-03-08T03:30:00-04:00"},
		{"gap at midnight", "@daily", "America/Santiago", 0, "2024-09-07T00:00:00-04:00 2024-09-08T01:00:00-03:00 2024-09-09T00:00:00-03:00"},
		{"gap of half an hour", "15 2 * * *", "Australia/Lord_Howe", 0, "2025-10-04T02:15:00+10:30 2025-10-05T02:30:00+11:00 2025-10-06T02:15:00+11:00"},
		{"repeated time", "30 2 * * *", berlin, 0, "2026-10-24T02:30:00+02:00 2026-10-25T02:30:00+02:00 2026-10-26T02:30:00+01:00"},
		{"start in the repeated hour", "30 1 * * *", york, 0, "2026-11-01T01:10:00-05:00 2026-11-02T01:30:00-05:00"},
		{"hourly in a gap", "30 * * * *", york, 0, "2026-03-08T01:30:00-05:00 2026-03-08T03:30:00-04:00"},
		{"hourly in the repeated hour", "*/30 * * * *", york, 0,
			"2026-11-01T01:00:00-04:00 2026-11-01T01:30:00-04:00 2026-11-01T01:00:00-05:00 2026-11-01T01:30:00-05:00 2026-11-01T02:00:00-05:00"},
	} {
		next, err := recurrence.Rule{Cron: c.cron, Zone: c.zone, Every: c.every}.Parse()
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var previous time.Time
		for i, text := range strings.Fields(c.times) {
			want, err := time.Parse(time.RFC3339, text)
			if err != nil {
				t.Fatal(err)
			}
			if i > 0 && !next(previous).Equal(want) {
				t.Errorf("%s: after %v comes %v, want %v", c.name, previous, next(previous), want)
			}
			previous = want
		}
	}
}

func TestInvalidRules(t *testing.T) {
	t.Parallel()
	for key, rules := range map[string][]recurrence.Rule{
		"": {{}, {Cron: "@daily", Every: time.Hour}},
		"cron": {{Cron: " "}, {Cron: "* * * *"}, {Cron: "61 * * * *"}, {Cron: "0 0 30 2 *"}, {Cron: ", * * * * *"}, {Cron: "0 0 , * *"},
			{Cron: "@every 1h"}, {Cron: "@manual"}, {Cron: "TZ=UTC 0 3 * * *"}, {Cron: "*/0 * * * *"}, {Cron: "60/60 * * * *"}, {Cron: "--"}},
		"zone": {{Cron: "@daily", Zone: "Mars/Base"}, {Cron: "@daily", Zone: "Local"}, {Every: time.Hour, Zone: "UTC"}},
		"every": {{Every: -time.Second}, {Every: 1500 * time.Millisecond}, {Every: recurrence.Interval(1.5)},
			{Every: recurrence.Interval(1e18)}},
	} {
		for _, rule := range rules {
			_, err := rule.Parse()
			if invalid, ok := errors.AsType[*recurrence.Error](err); !ok || invalid.Key != key {
				t.Errorf("%#v: got %v, want an error for %q", rule, err, key)
			}
		}
	}
}

func TestRuleString(t *testing.T) {
	t.Parallel()
	for want, rule := range map[string]recurrence.Rule{
		"@daily (UTC)": {Cron: "@daily"}, "every 30s": {Every: 30 * time.Second}, "every 10m": {Every: 10 * time.Minute}, "every 2h": {Every: 2 * time.Hour},
	} {
		if got := rule.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzCron(f *testing.F) {
	for _, cron := range []string{"0 3 * * *", "@daily", "* * * 31 2 *", "0 0 0 29 2 FRIL", "-", "0 0 0 ? * */2,6L", testkit.Fill("0/60,", 1000) + "1 * * * *", testkit.Fill("1,", 1000) + "1 * * * *", testkit.Fill("1L,", 256<<10) + " * * * 1L"} {
		f.Add(cron)
	}
	f.Fuzz(func(t *testing.T, cron string) {
		testkit.LimitCost(t)
		after := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
		rule := recurrence.Rule{Cron: cron, Zone: "Europe/Berlin"}
		if next, err := rule.Parse(); rule.Ambiguity() != nil && err != nil {
			t.Errorf("%q is invalid, and has a warning", cron)
		} else if err == nil && !rule.Off() && !next(after).After(after) {
			t.Errorf("%q occurs at %v", cron, next(after))
		}
	})
}
