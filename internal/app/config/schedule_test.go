package config

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func parseSchedules(source, settings string) (*Config, error) {
	return Parse("f", []byte(`sources: [{name: s, sqlite: {path: x}`+source+`}]
workers:
  - name: a
    url: "https://example.com/{type}"
    `+settings), os.LookupEnv)
}

func TestSchedules(t *testing.T) {
	t.Parallel()
	c, err := parseSchedules("", `schedules: [{type: A, cron: "0 3 * * *", zone: Asia/Seoul, payload: '{"n": 1}'}, {name: often, type: A, every: 5m}]`)
	if err != nil {
		t.Fatal(err)
	}
	want := store.Schedule{Name: "A", Type: "A", Cron: "0 3 * * *", Zone: "Asia/Seoul", Payload: `{"n": 1}`}
	if got := c.Workers[0].Schedules; got[0].Declaration() != want || got[1].Declaration().Name != "often" {
		t.Errorf("got %+v", got)
	}
}

func TestInvalidSchedules(t *testing.T) {
	t.Parallel()
	const adopted = `, table: {name: jobs, claimed_at: at, attempts: n, status: {publishing: RUNNING, failed: FAILED}}`
	const list = "schedules:\n      - type: A\n        "
	for _, c := range []struct {
		source, settings string
		line             int
		want             string
	}{
		{"", list + `cron: "0 25 * * *"`, 7, `schedules[0].cron: is "0 25 * * *"`},
		{"", list + `cron: "0 0 30 2 *"`, 7, "no time matches"},
		{"", list + "cron: '@daily'\n        zone: Seoul", 8, "schedules[0].zone: "},
		{"", list + "every: 1500ms", 7, "whole number of seconds"},
		{"", list + "every: 1s\n        payload: text", 8, "is not JSON"},
		{"", list + "name: b", 6, "exactly one of cron and every"},
		{"", list + "every: 1s\n      - {type: A, every: 2s}", 8, `another schedule is named "A"`},
		{"", list + "every: 1s\n    types: [B]", 6, "does not run"},
		{adopted, "schedules: [{type: A, every: 1s}]", 5, "an adopted table"},
		{adopted, "endpoint_schedules: true", 5, "an adopted table"},
		{"", "endpoint_schedules: true", 5, "requires types"},
	} {
		_, err := parseSchedules(c.source, c.settings)
		invalid, ok := errors.AsType[*Error](err)
		if !ok || len(invalid.Problems) != 1 || invalid.Problems[0].Line != c.line || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q on line %d", c.settings, err, c.want, c.line)
		}
	}
}
