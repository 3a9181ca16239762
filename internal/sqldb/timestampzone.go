package sqldb

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
)

// TimestampZone converts the MySQL TIMESTAMP columns to which an application sends its local time
// in a session that has the server's default time zone. The server takes such a value for a time in
// its own zone, so it stores the wrong instant unless the two zones agree.
//
// The SQL contains the zone's rules, because many servers have no time zone tables. The
// conversions take and return a DATETIME in UTC.
type TimestampZone struct {
	columns []string
	offsets []string // in minutes east of UTC; one more than there are transitions
	// The transitions in minutes since 1970, in UTC, on the local clock that they end, and on the one that they begin.
	utc, local, nextLocal []string
}

// The rules cover these years. The range of TIMESTAMP ends in 2038.
const firstRuleYear, lastRuleYear = 2020, 2037

// NewTimestampZone returns the conversion of some columns, which must be among the mapped times.
// zone is an IANA name or an offset such as +09:00. An error begins with the configuration key.
func NewTimestampZone(kind outrider.Dialect, zone string, columns, mapped []string) (*TimestampZone, error) {
	refuse := func(hint, format string, args ...any) (*TimestampZone, error) {
		return nil, outrider.WithHint(fmt.Errorf("timestamp_zone: "+format, args...), hint)
	}
	location, err := time.LoadLocation(zone)
	if t, notOffset := time.Parse("-07:00", zone); notOffset == nil {
		_, offset := t.Zone()
		location, err = time.FixedZone(zone, offset), nil
	}
	unmapped := slices.IndexFunc(columns, func(name string) bool { return name == "" || !slices.Contains(mapped, name) })
	switch {
	case kind != outrider.MySQL:
		return refuse("remove the key; for timestamps without a time zone, set zone", "applies only to MySQL and MariaDB")
	case err != nil || zone == "" || zone == "Local":
		return refuse("use UTC, an offset such as +09:00, or a name such as Asia/Seoul", "unknown time zone %q", zone)
	case len(columns) == 0:
		return refuse("list the TIMESTAMP columns that the application writes", "no column is listed")
	case unmapped >= 0:
		return refuse("list only columns that keys such as created_at name", "column %q is not mapped as a time", columns[unmapped])
	}
	z := &TimestampZone{columns: columns}
	z.addRules(location)
	return z, nil
}

// NotTimestamp is the error for a column of a TimestampZone that has another type.
func NotTimestamp(column string) error {
	return outrider.WithHint(fmt.Errorf("timestamp_zone: column %s is not a TIMESTAMP", column), "remove it from the list; for a DATETIME column, set zone")
}

func (z *TimestampZone) addRules(location *time.Location) {
	minutes := func(seconds int64) string { return strconv.FormatInt(seconds/60, 10) }
	at := time.Date(firstRuleYear, time.January, 1, 0, 0, 0, 0, location)
	_, offset := at.Zone()
	z.offsets = []string{minutes(int64(offset))}
	for {
		_, end := at.ZoneBounds()
		if end.IsZero() || end.Year() > lastRuleYear {
			return
		}
		if !end.After(at) { // ZoneBounds does not advance on the last day of a leap year
			end = at.AddDate(0, 0, 1)
		}
		if _, next := end.Zone(); next != offset {
			z.utc, z.local = append(z.utc, minutes(end.Unix())), append(z.local, minutes(end.Unix()+int64(offset)))
			z.nextLocal = append(z.nextLocal, minutes(end.Unix()+int64(next)))
			z.offsets, offset = append(z.offsets, minutes(int64(next))), next
		}
		at = end
	}
}

// Has reports whether a column needs the conversion. z can be nil.
func (z *TimestampZone) Has(column string) bool {
	return z != nil && slices.Contains(z.columns, column)
}

// HasTransitions reports whether the zone's offset ever changes.
func (z *TimestampZone) HasTransitions() bool { return len(z.utc) > 0 }

// Instant returns the time that a stored value means. A local time that occurs twice means the first.
func (z *TimestampZone) Instant(stored string) string { return z.instant(stored, z.local) }

// LastInstant is like Instant, but a local time that occurs twice means the second.
func (z *TimestampZone) LastInstant(stored string) string { return z.instant(stored, z.nextLocal) }

func (z *TimestampZone) instant(stored string, transitions []string) string {
	local := `convert_tz(` + stored + `, '+00:00', @@global.time_zone)`
	return `timestampadd(minute, -(` + z.offset(local, transitions) + `), ` + local + `)`
}

// Stored returns the value that the application would store at a time. A placeholder in instant
// occurs once in the result. That can take a subquery, for which MariaDB uses no range of an index.
func (z *TimestampZone) Stored(instant string) string {
	toLocal := func(at string) string { return `timestampadd(minute, ` + z.offset(at, z.utc) + `, ` + at + `)` }
	local := toLocal(instant)
	if strings.Count(local, `?`) > strings.Count(instant, `?`) {
		local = `(select ` + toLocal(`t`) + ` from (select ` + instant + ` as t) outrider_instant)`
	}
	return `convert_tz(` + local + `, @@global.time_zone, '+00:00')`
}

func (z *TimestampZone) offset(at string, transitions []string) string {
	if len(transitions) == 0 {
		return z.offsets[0]
	}
	return `elt(interval(timestampdiff(minute, '1970-01-01', ` + at + `), ` + strings.Join(transitions, `,`) + `) + 1, ` + strings.Join(z.offsets, `,`) + `) + 0`
}

// TimeSetting returns the key of a mapping that determines how a time in such a column is read, or "".
func (c Class) TimeSetting(kind outrider.Dialect) string {
	switch {
	case c == Integer:
		return "unit"
	case c != Instant:
		return "zone"
	case kind == outrider.MySQL:
		return "timestamp_zone"
	}
	return ""
}
