package adopt

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/rowstore"
)

// These are in seconds: the tolerated clock skew, the step between time zones, and their largest offset.
const slack, zoneStep, farthest = 60, 900, 14 * 3600

// zoneSupport is how well the rows support a time zone.
type zoneSupport int

const (
	zoneConfirmed  zoneSupport = iota
	zoneAssumed                // no row confirms it
	zoneLowerBound             // the application's offset is at least this large
)

// timeColumns returns the mapped time columns that have a kind of type.
func (e *evidence) timeColumns(kind string) (names []string) {
	t := e.mapping
	for _, name := range []string{t.CreatedAt, t.PublishedAt, t.NextAttempt, t.AvailableAt, t.ClaimedAt, t.ExpiresAt} {
		for _, c := range e.table.Columns {
			if name != "" && c.Name == name && c.Is(kind) {
				names = append(names, name)
			}
		}
	}
	return names
}

// unitOf derives the unit of a numeric time from its magnitude.
func (e *evidence) unitOf(column string) string {
	n := e.db.Number(`select max(t) from ` + e.table.Subquery(e.db.Quote(column)+" as t"))
	switch {
	case n > 1e14:
		return "us"
	case n > 0 && n < 1e11:
		return "s"
	}
	return "ms"
}

// zone determines the zone of timestamps that have none. It is the server's zone unless the
// newest timestamp, which is recent in a busy table, indicates another.
func (e *evidence) zone(names []string) (zone, why string, support zoneSupport) {
	zone, why = e.db.ServerZone()
	if i := slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(plain(name), "utc") }); i >= 0 {
		zone, why = "UTC", "the name "+names[i]+" indicates UTC"
	}
	const busy = 900              // seconds
	newest, ahead := "", int64(0) // seconds ahead of UTC
	for _, name := range names {
		if name == e.mapping.NextAttempt || name == e.mapping.AvailableAt || name == e.mapping.ExpiresAt {
			continue // these can be in the future
		}
		n, ok := e.db.Scalar(`select ` + e.db.SecondsAhead("max(t)") + ` from ` + e.table.Subquery(e.unlessDelay(name, e.db.Quote(name))+" as t"))
		if ok && n <= farthest+slack && (newest == "" || n > ahead) { // no zone is further east
			newest, ahead = name, n
		}
	}
	fits := func(east int64) bool { return east-ahead >= -slack && east-ahead <= busy }
	switch east := e.db.UTCOffset(zone); {
	case newest == "":
		return zone, why + "; no row confirms that the application uses it", zoneAssumed
	case fits(east):
		return zone, why + ", and the newest " + newest + " matches it", zoneConfirmed
	case fits(0):
		return "UTC", "the newest " + newest + " matches the current time in UTC, although " + why, zoneConfirmed
	case ahead > east+slack: // the time cannot be in the future, and offsets are multiples of 15 minutes
		bound := roundUpToZone(ahead)
		if justWritten := bound%1800 == 0 && bound-ahead <= 3*slack; !justWritten { // common zones differ by half hours
			support = zoneLowerBound
		}
		return sample.FormatOffset(bound), why + ", but the newest " + newest + " would be in the future in " + zone + "; " + sample.FormatOffset(bound) +
			" is only a lower bound for the offset, so enter the application's time zone", support
	}
	return zone, why + "; no row is recent enough to confirm that the application uses it", zoneAssumed
}

func roundUpToZone(seconds int64) int64 {
	return int64(math.Ceil(float64(seconds-slack)/zoneStep)) * zoneStep
}

// timestampZone returns the conversion of the mapping's TIMESTAMP columns, or nil.
func (s subject) timestampZone() (conversion *sqldb.TimestampZone) {
	if z := s.mapping.TimestampZone; z != nil {
		conversion, _ = sqldb.NewTimestampZone(s.db.Dialect, z.Zone, z.Columns, z.Columns) // the check of the mapping reports the error
	}
	return conversion
}

// storedOffset returns the seconds by which the values of a column are now ahead of UTC according to the mapping.
func (s subject) storedOffset(c rowstore.Column) int64 {
	if z := s.timestampZone(); z.Has(c.Name) {
		return s.db.Constant(`select ` + s.db.SecondsAhead(z.Stored("utc_timestamp()")))
	} else if c.Is("naive") {
		return s.db.UTCOffset(s.zone())
	}
	return 0
}

// storedNow returns the current time in the form of Row.Seconds for a column.
func (s subject) storedNow(column string) float64 {
	return float64(time.Now().Unix() + s.storedOffset(s.table.Column(column)))
}

// localNow implements Report.LocalNow. SQLite's clock is the same in all sessions.
func (s subject) localNow(c rowstore.Column) string {
	if z := s.timestampZone(); z.Has(c.Name) {
		return z.Stored("utc_timestamp(6)")
	}
	if !c.Is("naive") || s.db.Dialect == outrider.SQLite || s.zone() == "UTC" {
		return ""
	}
	return "(" + s.currentTimeSQL(c) + ")"
}

// zoneKey returns zone or timestamp_zone for a column that can hold local time, and otherwise "".
func (e *evidence) zoneKey(column string) string {
	if c := e.table.Column(column); c.Is("time") {
		return c.TimeSetting(e.db.Dialect)
	}
	return ""
}

// trust ranks columns by how likely the mapping reads them correctly. A default is no proof, because
// the application can write the column anyway.
func (e *evidence) trust(column string) (rank int) {
	if e.table.Column(column).Touched || currentTime.MatchString(e.table.Default(column)) {
		rank = 1
	}
	return rank + map[string]int{"timestamp_zone": 2, "": 4}[e.zoneKey(column)]
}

// shift is evidence that the mapping reads a column some seconds too late, or too early if negative.
type shift struct {
	column, why string
	seconds     int64
	// other is the column that it was compared with, if zone applies to both. No value of zone then fits.
	other string
}

// shifts returns the columns whose times contradict the mapping. For a configured mapping, only
// impossible times count. During inference, method zone finds the future times of columns without a zone.
func (e *evidence) shifts() (found []shift) {
	t, youngest := e.mapping, int64(math.MaxInt64)
	stamps := slices.DeleteFunc([]string{t.CreatedAt, t.ClaimedAt, t.PublishedAt}, func(name string) bool { return name == "" })
	if !slices.ContainsFunc(stamps, func(name string) bool { return e.zoneKey(name) != "" }) {
		return nil
	}
	for _, name := range stamps {
		age, ok := e.db.Scalar(`select min(age) from ` + e.table.Subquery(e.age(name)+" as age"))
		if !ok || e.configured && name == t.ClaimedAt { // a worker advances it to delay a task
			continue
		}
		youngest = min(youngest, age)
		if (e.configured || e.zoneKey(name) == "timestamp_zone") && -age > 10*slack && -age <= 2*farthest {
			found = append(found, shift{column: name, why: "the newest " + name + " is " + describeSeconds(-age) + " in the future", seconds: roundUpToZone(-age)})
		}
	}
	for _, c := range e.table.Columns {
		if len(found) == 0 && t.CreatedAt != "" && c.Name != t.CreatedAt && (c.Touched || slices.Contains(stamps, c.Name)) {
			found = slices.DeleteFunc(e.compareWithCreation(c.Name), func(s shift) bool { return !slices.Contains(stamps, s.column) })
		}
	}
	// West of the server, rows only look old. A table that changed whole hours after its newest time shows that they are not.
	const hour, nearestWest = 3600, 3 * 3600
	if len(found) > 0 || e.configured || len(e.table.Rows) < minShifted || youngest < nearestWest-slack {
		return found
	}
	age, known := e.table.LastUpdate(e.db.Context)
	if lag := youngest - age; known && lag >= nearestWest-slack && lag <= farthest+slack && (lag+slack)%hour <= 2*slack {
		for _, name := range stamps {
			found = append(found, shift{column: name, why: "the table was last changed " + describeSeconds(lag) + " after its newest time", seconds: -(lag + slack) / hour * hour})
		}
	}
	return found
}

// minShifted is the number of rows that must contradict a mapping.
const minShifted = 3

// compareWithCreation returns a shift if a later time precedes the creation of the newest rows, or
// follows it by the offset of a zone in all of them. It attributes it to the less trusted column.
func (e *evidence) compareWithCreation(later string) []shift {
	created := e.mapping.CreatedAt
	texts, _ := e.db.Strings(`select gap from ` + e.table.Subquery(e.age(created)+" as age, ("+e.age(created)+") - ("+e.unlessDelay(later, e.age(later))+") as gap") +
		` where gap is not null order by age limit 20`) // DB counts the failure
	gaps := make([]int64, len(texts))
	for i, text := range texts {
		gap, _ := strconv.ParseFloat(text, 64) // an invalid number is no evidence
		gaps[i] = int64(gap)
	}
	if slices.Sort(gaps); len(gaps) < minShifted {
		return nil
	}
	gap := gaps[len(gaps)/2]
	s, direction := shift{column: later, seconds: -roundUpToZone(-gap)}, "before"
	if gap > 0 {
		direction = "after"
	}
	s.why = fmt.Sprintf("in the newest rows, %s is %s %s %s", later, describeSeconds(max(gap, -gap)), direction, created)
	sameKey, other := e.zoneKey(created) == "zone" && e.zoneKey(later) == "zone", created
	impossible := gap < -10*slack && (!e.configured || !sameKey)
	regular := !e.configured && e.trust(created) != e.trust(later) && s.seconds >= 4*zoneStep && gaps[0] >= s.seconds-slack && gap <= s.seconds+3*slack
	if e.trust(created) < e.trust(later) {
		s.column, s.seconds, other = created, -s.seconds, later
	}
	if sameKey {
		s.other = other
	}
	if !impossible && !regular || max(gap, -gap) > farthest+slack {
		return nil
	}
	return []shift{s}
}

func describeSeconds(n int64) string {
	return words.Duration((time.Duration(n) * time.Second).Round(time.Minute))
}

// correction returns the zone that removes the shifts of a key's columns, and the evidence. Both are "" if there are none.
func (e *evidence) correction(key string, shifts []shift) (zone, why string) {
	i := slices.IndexFunc(shifts, func(s shift) bool { return e.zoneKey(s.column) == key })
	if i < 0 {
		return "", ""
	}
	s := shifts[i]
	if s.other != "" { // the database presumably fills the other column in its own zone
		return sample.FormatOffset(s.seconds + e.db.UTCOffset("")), s.why
	}
	offset := s.seconds + e.storedOffset(e.table.Column(s.column))
	if key == "timestamp_zone" {
		offset += e.db.UTCOffset("")
	}
	return sample.FormatOffset(offset), s.why
}
