package verify

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/rowstore"
)

const (
	// zoneStep divides the offsets of all time zones, and maxZoneGap is their largest difference.
	zoneStep   = 15 * time.Minute
	maxZoneGap = 26 * time.Hour
	// maxLag allows for clock skew, and for the time until a transaction commits and its row is read.
	maxLag = 3 * time.Minute

	zoneNameAdvice = "use the zone's name if it has daylight saving time"
)

// clockOffset returns by how much the time in a column of a marked row differs from the time at
// which the mark was seen, rounded to a possible offset of a time zone.
func clockOffset(h *history, column string) (offset time.Duration, ok bool) {
	at, ok := h.last.Times[column]
	return at.Sub(h.last.At).Round(zoneStep), ok
}

func (e *evidence) judgePublishedAt(r *Report, marked []*history) {
	column := e.table.PublishedAt
	unset := filter(marked, func(h *history) bool { _, ok := h.last.Values[column]; return !ok })
	shifted := filter(marked, func(h *history) bool { offset, ok := clockOffset(h, column); return ok && offset != 0 })
	switch {
	case 2*len(unset) > len(marked):
		advice := "remove the key, or map another column"
		if e.table.CreatedAt == "" && e.table.ClaimedAt == "" { // retention needs one of the three
			advice = "map another column, or remove the key and map table.created_at"
		}
		r.add(true, unset, Finding{Name: "column", What: "the relay would write " + column + ", but the publisher does not",
			Example: column + " = NULL", Key: "table.published_at", Advice: advice})
	case len(e.shifted(column)) > 0: // judgeClock reports it
	case 2*len(shifted) > len(marked):
		r.add(true, shifted, Finding{Name: "zone", What: "the publisher writes another time to " + column, Key: "table.published_at", Example: e.showTime(shifted[0].last, column)})
	default:
		r.note("Column "+column+" does not have the time of delivery in some delivered rows", len(unset)+len(shifted))
	}
}

func (e *evidence) showTime(o *observed.Row, column string) string {
	return e.shown.assignment(o, column) + " at " + o.At.UTC().Format(time.TimeOnly) + " UTC"
}

// reading is a time that was written during the watch.
type reading struct {
	row *observed.Row
	// offset is its distance from the database's clock: a multiple of zoneStep, or unrelated.
	offset time.Duration
}

// unrelated is the offset of a time that no zone explains, such as one in another unit.
const unrelated = 2 * maxZoneGap

// readClock records the times that are new in an observation. before is nil for a new row.
func (h *history) readClock(before, o *observed.Row) {
	for column, at := range o.Times {
		if before != nil && !differs(before, o, column) {
			continue
		}
		gap := at.Sub(o.At)
		offset := gap.Round(zoneStep)
		if offset.Abs() > maxZoneGap {
			offset = unrelated
		} else if (gap - offset).Abs() > maxLag {
			offset = 0
		}
		h.readings[column] = reading{o, offset}
	}
}

// shifted returns the rows in which a column has the most common offset other than 0, if they suffice to show it.
func (e *evidence) shifted(column string) (rows []*history) {
	delays := e.table.Workers && column == e.table.ClaimedAt // a worker stores the delay of a pending task there
	measured := filter(e.all, func(h *history) bool {
		o := h.readings[column].row
		return o != nil && (!delays || !isPending(o))
	})
	offsets, byOffset := groups(measured, func(h *history) time.Duration { return h.readings[column].offset })
	for _, offset := range offsets {
		if len(byOffset[offset]) > len(rows) {
			rows = byOffset[offset]
		}
	}
	several, most := len(rows) >= enough, 2*len(rows) > len(measured)
	// A creation time can be that of the business event, so some have any offset.
	if several && most || column != e.table.CreatedAt && (several || most) {
		return rows
	}
	return nil
}

// punctual returns the rows in which a column was written at the time that the mapping expects.
func (e *evidence) punctual(column string) []*history {
	return filter(e.all, func(h *history) bool { return h.readings[column].row != nil && h.readings[column].offset == 0 })
}

// confirmsZone reports whether a column needs zone as it is, so that another value is no fix.
func (e *evidence) confirmsZone(column string) bool {
	return e.timeSetting(column) == "zone" && len(e.shifted(column)) == 0 && len(e.punctual(column)) > 0
}

// judgeClock reports the columns that should receive the current time, and receive another. It has one finding for each key.
func (e *evidence) judgeClock(r *Report) {
	t := e.table
	for _, s := range [][2]string{{"published_at", t.PublishedAt}, {"claimed_at", t.ClaimedAt}, {"created_at", t.CreatedAt}} {
		column, rows := s[1], e.shifted(s[1])
		if len(rows) == 0 {
			continue
		}
		seen := rows[0].readings[column]
		f := Finding{Name: "zone", What: "the application writes another time to " + column + " than the mapping expects", Key: "table." + e.timeSetting(column),
			Example: e.showTime(seen.row, column)}
		switch zoned := seen.offset != unrelated; {
		case f.Key == "table.unit" && !zoned:
			f.Value = map[int]string{10: "s", 13: "ms", 16: "us"}[len(seen.row.Values[column])]
		case f.Key == "table.zone" && zoned && (column != t.CreatedAt || !e.confirmsZone(t.ClaimedAt) && !e.confirmsZone(t.PublishedAt)):
			f.Value, f.Advice = strconv.Quote(sample.FormatOffset(storedOffset(seen.row, column))), zoneNameAdvice
		case f.Key == "table.timestamp_zone" && zoned:
			f.Value, f.Advice = e.timestampZone(), zoneNameAdvice
		case column == t.CreatedAt && !zoned: // the time of the business event
			continue
		default:
			f.Key, f.Advice = "table."+s[0], "no setting converts this column; correct the application, or map another column"
		}
		if !slices.ContainsFunc(r.Differences, func(other Finding) bool { return other.Name == f.Name && other.Key == f.Key }) {
			r.add(true, rows, f)
		}
	}
}

// storedOffset returns the seconds by which the stored text of a time is ahead of UTC.
func storedOffset(o *observed.Row, column string) int64 {
	text := strings.Replace(o.Values[column], "T", " ", 1)
	wall, err := time.Parse(time.DateTime, text[:min(len(text), len(time.DateTime))])
	if err != nil {
		wall = o.Times[column]
	}
	return int64(wall.Sub(o.At).Round(zoneStep).Seconds())
}

// timestampZone returns the value of that key. It assumes that the application writes the columns
// that were not measured, unless the database can fill them.
func (e *evidence) timestampZone() string {
	t, offset := e.table, int64(0)
	var columns []string
	for _, name := range []string{t.CreatedAt, t.AvailableAt, t.ExpiresAt, t.NextAttempt, t.ClaimedAt, t.PublishedAt} {
		local := name != t.CreatedAt || t.TimestampZone != nil && slices.Contains(t.TimestampZone.Columns, name)
		if e.timeSetting(name) != "timestamp_zone" || slices.Contains(columns, name) {
			continue
		}
		rows := e.shifted(name)
		if len(rows) == 0 {
			rows = e.punctual(name)
		}
		if len(rows) > 0 && (name == t.CreatedAt || name == t.ClaimedAt || name == t.PublishedAt) {
			stored := storedOffset(rows[0].readings[name].row, name)
			local, offset = stored != 0, cmp.Or(stored, offset)
		}
		if local {
			columns = append(columns, yamltext.Value(name))
		}
	}
	if offset == 0 {
		return "(none)"
	}
	return fmt.Sprintf("{zone: %q, columns: [%s]}", sample.FormatOffset(offset+e.serverOffset), strings.Join(columns, ", "))
}

// timeSetting returns the key that determines how a column is read, or "".
func (e *evidence) timeSetting(column string) string {
	if i := slices.IndexFunc(e.columns, func(c rowstore.Column) bool { return c.Name == column }); i >= 0 {
		return e.columns[i].TimeSetting(e.shown.dialect.Kind())
	}
	return ""
}

// misreadAdvice is the advice for a mapped time that the publisher seems to ignore.
func (e *evidence) misreadAdvice(column string) string {
	if key := e.timeSetting(column); key != "" {
		return "remove the key, or correct table." + key
	}
	return "remove the key"
}

// judgeNextAttempt reports a next_attempt for which the publisher does not wait. It may also be a
// lease that the publisher takes before it sends, but then some rows are seen without one.
func (e *evidence) judgeNextAttempt(r *Report) {
	column, watched := e.table.NextAttempt, e.watched()
	early := filter(watched, func(h *history) bool {
		return h.closed() && h.firstPending.Times[column].After(h.last.At.Add(clockSkew))
	})
	if len(early) > 0 && len(early) == len(watched) {
		r.add(false, early, Finding{Name: "early", What: "the publisher finishes rows before " + column + ", for which the relay would wait",
			Example: e.shown.assignment(early[0].firstPending, column), Key: "table.next_attempt", Advice: e.misreadAdvice(column)})
	}
}

// judgeMinAge reports the rows that the publisher finishes before a relay would send them. That is
// no difference if the application keeps sending them, and the relay replaces only its fallback.
func (e *evidence) judgeMinAge(r *Report) {
	minAge := e.table.MinAge
	young := filter(e.rows, func(h *history) bool {
		at, ok := h.last.Times[e.table.CreatedAt]
		return ok && minAge > 0 && e.finished(h) && h.last.At.Sub(at) < minAge-min(clockSkew, minAge/2)
	})
	r.note("The application sent rows that were younger than min_age, and the relay would send them only after "+words.Duration(minAge)+
		". Keep table.min_age only if the application continues to send each event itself; otherwise remove or lower it", len(young))
}

// currentTime returns SQL for the current time in the type of a column, or "" if that depends on the zone.
func (e *evidence) currentTime(c rowstore.Column) string {
	switch kind := e.shown.dialect.Kind(); {
	case !c.Is("naive"):
		return "current_timestamp"
	case e.table.Zone != "UTC":
		return ""
	case kind == outrider.Postgres:
		return "now() at time zone 'UTC'"
	case kind == outrider.MySQL:
		return "utc_timestamp(6)"
	}
	return "current_timestamp"
}
