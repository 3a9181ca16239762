package partition

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

const (
	// Partitions are created for aheadIntervals after the current one, and for at least aheadTime.
	aheadIntervals = 3
	aheadTime      = 72 * time.Hour
	// maxNewPartitions bounds the work after a long outage. The oldest ranges are left out.
	maxNewPartitions = 100
	// intervalSample is the number of latest partitions that must agree on the interval.
	intervalSample = 3
)

// Reasons why a table's partitions are left unchanged.
const (
	managedByPartman  = "pg_partman manages the table"
	otherPartitionKey = "the partition key is not the column mapped as created_at, or uses an unsupported expression"
	nestedPartitions  = "a partition is subpartitioned, foreign or being detached"
	unknownInterval   = "the latest partitions do not each cover one hour, day, week, month, quarter or year; if their bounds are local times, set zone in the mapping"
)

// The bounds MINVALUE and MAXVALUE.
var minBound, maxBound = time.Time{}, time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// partition holds the rows created in [from, to).
type partition struct {
	name     string
	quoted   string // for SQL; on PostgreSQL, with the schema
	from, to time.Time
}

func (p partition) contains(t time.Time) bool { return !t.Before(p.from) && t.Before(p.to) }

// layout describes a table that is partitioned by range.
type layout struct {
	unmaintained string // why no DDL is run; the other fields may then be incomplete
	partitions   []partition
	catchAll     string // PostgreSQL's DEFAULT or MySQL's MAXVALUE partition; not in partitions
	reserved     int    // number of latest partitions that are kept because they show the interval
	bounds       boundFormat
	sessionZone  string
	now          time.Time
	interval     interval
	origin       time.Time // a bound, in the time zone of the intervals
}

func (l *layout) maintained() bool { return l != nil && l.unmaintained == "" }

// hasRanges reports whether l.partitions shows which times are covered.
func (l *layout) hasRanges() bool {
	return l != nil && len(l.partitions) > 0 && l.unmaintained != nestedPartitions
}

func (l *layout) sort() {
	slices.SortFunc(l.partitions, func(a, b partition) int { return a.from.Compare(b.from) })
}

// coveredUntil returns the end of the consecutive sorted partitions that cover a time, and the
// length of the shortest, which is at most a day.
func (l *layout) coveredUntil(from time.Time) (end time.Time, shortest time.Duration) {
	end, shortest = from, 24*time.Hour
	for _, p := range l.partitions {
		if p.contains(end) {
			end, shortest = p.to, min(shortest, p.to.Sub(p.from))
		}
	}
	return end, shortest
}

// interval is the length of a partition. One of its numbers is set.
type interval struct {
	months, days, hours int
	suffix              string // time layout for partition names
}

var intervals = []interval{
	{hours: 1, suffix: "2006010215"}, {days: 1, suffix: "20060102"}, {days: 7, suffix: "20060102"},
	{months: 1, suffix: "200601"}, {months: 3, suffix: "200601"}, {months: 12, suffix: "2006"},
}

func (i interval) add(t time.Time, n int) time.Time {
	return t.AddDate(0, n*i.months, n*i.days).Add(time.Duration(n*i.hours) * time.Hour)
}

// matches reports whether a partition is exactly one interval of the calendar in a zone.
func (i interval) matches(p partition, zone *time.Location) bool {
	from := p.from.In(zone)
	if i.hours > 0 { // local hours repeat when daylight saving time ends
		return zone == time.UTC && p.to.Sub(from) == time.Hour
	}
	return from.Format(time.TimeOnly) == "00:00:00" && (i.months == 0 || from.Day() == 1) && i.add(from, 1).Equal(p.to)
}

// inferInterval finds the interval of the sorted partitions, in the first zone that has one.
func (l *layout) inferInterval(zones []string) {
	sample := slices.DeleteFunc(slices.Clone(l.partitions), func(p partition) bool { return p.from.Equal(minBound) })
	sample = sample[max(0, len(sample)-intervalSample):]
	for _, name := range zones {
		zone := loadZone(name)
		if zone == nil || len(sample) == 0 {
			continue
		}
		for _, i := range intervals {
			if !slices.ContainsFunc(sample, func(p partition) bool { return !i.matches(p, zone) }) {
				l.interval, l.origin = i, sample[0].from.In(zone)
				return
			}
		}
	}
	l.unmaintained = unknownInterval
}

// loadZone returns nil for an unknown zone.
func loadZone(name string) *time.Location {
	if t, err := time.Parse("-07:00", name); err == nil {
		_, offset := t.Zone()
		return time.FixedZone(name, offset)
	}
	zone, _ := time.LoadLocation(name) // nil on error
	return zone
}

// missing returns the partitions to create, in order. It starts after the last partition that has
// begun, because earlier gaps are left by dropped partitions.
func (l *layout) missing() (missing []partition) {
	start, n := l.now, 0
	for _, p := range l.partitions {
		if !p.from.After(l.now) {
			start = p.to
		}
	}
	bound := func(n int) time.Time { return l.interval.add(l.origin, n) }
	for bound(n).After(start) {
		n--
	}
	for ; !bound(n-aheadIntervals).After(l.now) || bound(n).Before(l.now.Add(aheadTime)); n++ {
		p := partition{name: "p" + bound(n).Format(l.interval.suffix), from: bound(n), to: bound(n + 1)}
		if p.to.After(start) && !slices.ContainsFunc(l.partitions, func(o partition) bool { return o.from.Before(p.to) && p.from.Before(o.to) }) {
			missing = append(missing, p)
		}
	}
	return missing[max(0, len(missing)-maxNewPartitions):]
}

// endedBy returns the partitions that end at or before a time, except the reserved ones.
func (l *layout) endedBy(cutoff time.Time) (expired []partition) {
	for _, p := range l.partitions[:max(0, len(l.partitions)-l.reserved)] {
		if !p.to.After(cutoff) {
			expired = append(expired, p)
		}
	}
	return expired
}

// partitionAt returns the interval that contains a time.
func (l *layout) partitionAt(at time.Time) partition {
	from := l.origin
	for from.After(at) {
		from = l.interval.add(from, -1)
	}
	for !l.interval.add(from, 1).After(at) {
		from = l.interval.add(from, 1)
	}
	return partition{name: "p" + from.Format(l.interval.suffix), from: from, to: l.interval.add(from, 1)}
}

// boundFormat converts between times and partition bounds.
type boundFormat struct {
	unit   int64  // of a number, in microseconds; 0: bounds are timestamps
	epoch  int64  // the number for 1970-01-01
	offset string // follows a timestamp
}

// columnBounds returns the format for a table that is partitioned by created_at itself.
func columnBounds(m *mapping.Mapping) boundFormat {
	switch c := m.Columns[m.CreatedAt]; {
	case c.Class == sqldb.Integer:
		return boundFormat{unit: int64(m.Times.UnitMicros())}
	case c.Class == sqldb.Instant && m.Kind() == outrider.Postgres:
		return boundFormat{offset: "+00"}
	}
	return boundFormat{}
}

func (f boundFormat) literal(t time.Time) string {
	if f.unit > 0 {
		return strconv.FormatInt(t.UnixMicro()/f.unit+f.epoch, 10)
	}
	return `'` + t.UTC().Format(time.DateTime) + f.offset + `'`
}

func (f boundFormat) parse(literal string) (time.Time, bool) {
	switch text := strings.Trim(literal, `'`); {
	case text == "MINVALUE" || text == "-infinity":
		return minBound, true
	case text == "MAXVALUE" || text == "infinity":
		return maxBound, true
	case f.unit > 0:
		n, err := strconv.ParseInt(text, 10, 64)
		return time.UnixMicro((n - f.epoch) * f.unit).UTC(), err == nil && n >= 0 && n-f.epoch < maxBound.UnixMicro()/f.unit
	case len(text) == len(time.DateOnly):
		t, err := time.Parse(time.DateOnly, text)
		return t, err == nil
	default:
		t, err := time.Parse(time.DateTime, strings.TrimSuffix(text, f.offset))
		return t, err == nil
	}
}

// describeBound formats a bound for store.Partition.
func describeBound(t time.Time) string {
	if t.Equal(minBound) || t.Equal(maxBound) {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
