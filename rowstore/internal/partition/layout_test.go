package partition

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestPartitionCalendar(t *testing.T) {
	t.Parallel()
	const format = "2006-01-02T15"
	at := func(text string) time.Time {
		parsed, err := time.Parse(format, text)
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	for _, c := range []struct{ name, zone, ranges, now, wantStarts string }{
		{"leap day", "UTC", "2028-02-27T00/2028-02-28T00", "2028-02-27T12", "2028-02-28T00 2028-02-29T00 2028-03-01T00"},
		{"daylight saving", "Europe/Berlin", "2027-03-25T23/2027-03-26T23", "2027-03-26T12", "2027-03-26T23 2027-03-27T23 2027-03-28T22"},
		{"offset", "+09:00", "2026-12-31T15/2027-01-31T15", "2027-01-10T00", "2027-01-31T15 2027-02-28T15 2027-03-31T15"},
		{"gaps", "UTC", "2027-01-01T00/2027-02-01T00 2027-05-01T00/2027-06-01T00", "2027-03-10T00", "2027-02-01T00 2027-03-01T00 2027-04-01T00 2027-06-01T00"},
		{"weeks", "UTC", "2027-01-04T00/2027-01-11T00", "2027-01-05T00", "2027-01-11T00 2027-01-18T00 2027-01-25T00"},
		{"unknown zone", "UTC", "2026-12-31T15/2027-01-31T15", "2027-01-10T00", ""},
		{"mixed intervals", "UTC", "2027-01-01T00/2027-02-01T00 2027-02-01T00/2027-02-02T00", "2027-02-01T00", ""},
		{"no partitions", "UTC", "", "2027-02-01T00", ""},
	} {
		l := &layout{now: at(c.now)}
		for r := range strings.FieldsSeq(c.ranges) {
			from, to, _ := strings.Cut(r, "/")
			l.partitions = append(l.partitions, partition{from: at(from), to: at(to)})
		}
		var starts []string
		if l.inferInterval([]string{c.zone}); l.maintained() {
			for _, p := range l.missing() {
				starts = append(starts, p.from.UTC().Format(format))
			}
		}
		if got := strings.Join(starts, " "); got != c.wantStarts {
			t.Errorf("%s: new partitions start at %q, want %q", c.name, got, c.wantStarts)
		}
	}
}
