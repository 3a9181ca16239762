package ops

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestWindowContains(t *testing.T) {
	for _, c := range []struct{ name, days, from, to, zone, inside, outside string }{
		{"weekdays", "mon-fri", "09:00", "18:00", "Asia/Tokyo", "01-05T00:00 01-09T08:59", "01-04T23:59 01-09T09:00 01-10T03:00"},
		{"across midnight", "Saturday", "22:00", "06:00", "UTC", "01-10T22:00 01-11T05:59", "01-10T05:00 01-11T06:00 01-11T23:00"},
		{"across the weekend", "fri-mon wed", "00:00", "24:00", "UTC", "01-09T00:00 01-12T23:59 01-07T12:00", "01-08T23:59 01-13T00:00"},
		{"until midnight", "mon", "22:00", "00:00", "UTC", "01-05T23:59", "01-06T00:00 01-05T00:00"},
		{"skipped hour", "", "02:30", "04:00", "Europe/Berlin", "03-29T01:00 03-29T01:59", "03-29T00:59 03-29T02:00"},
		{"repeated hour", "", "02:00", "03:00", "Europe/Berlin", "10-25T00:00 10-25T01:59", "10-24T23:59 10-25T02:00"},
	} {
		w, err := ParseWindow(strings.Fields(c.days), c.from, c.to, c.zone)
		if err != nil {
			t.Fatal(err)
		}
		for want, times := range map[bool]string{true: c.inside, false: c.outside} {
			for _, s := range strings.Fields(times) {
				if at, err := time.Parse(time.RFC3339, "2026-"+s+":00Z"); err != nil || w.Contains(at) != want {
					t.Errorf("%s: Contains(%s) is not %t (%v)", c.name, s, want, err)
				}
			}
		}
	}
}

func TestInvalidWindowIsRejected(t *testing.T) {
	for _, c := range [][4]string{
		{"mo", "09:00", "18:00", "UTC"}, {"mon-", "09:00", "18:00", "UTC"}, {"mon", "9am", "18:00", "UTC"},
		{"mon", "24:00", "18:00", "UTC"}, {"mon", "09:00", "18:60", "UTC"}, {"mon", "09:00", "09:00", "UTC"},
		{"mon", "09:00", "18:00", ""}, {"mon", "09:00", "18:00", "Local"}, {"mon", "09:00", "18:00", "Berlin"},
	} {
		if _, err := ParseWindow(c[:1], c[1], c[2], c[3]); !errors.Is(err, ErrPolicy) {
			t.Errorf("%q: %v", c, err)
		}
	}
}

func TestInvalidPolicyIsRejected(t *testing.T) {
	for _, p := range []Policy{
		{Published: 14}, {Discarded: -time.Hour}, {Journal: 1}, {Interval: -1}, {ArchiveEvents: -1},
		{Published: time.Hour, Payloads: time.Hour}, {Discarded: time.Minute, Payloads: time.Hour},
		{Batch: 1001}, {Batch: -1}, {Share: 10}, {Share: math.NaN()}, {Blackouts: []Window{{}}},
	} {
		if err := p.Validate(); !errors.Is(err, ErrPolicy) {
			t.Errorf("%+v: %v", p, err)
		}
	}
}

func TestRestIsProportionalAndBounded(t *testing.T) {
	for share, want := range map[float64]time.Duration{1: 0, 0.25: 3 * time.Second, 1e-300: maxWait} {
		if got := restAfter(time.Second, share); got != want {
			t.Errorf("share %v: %v, want %v", share, got, want)
		}
	}
}
