package verify

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/rowstore"
)

const (
	// zoneStep divides the offsets of all time zones, and maxZoneGap is their largest difference.
	zoneStep   = 15 * time.Minute
	maxZoneGap = 26 * time.Hour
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
		r.add(true, unset, Finding{Name: "column", What: "the relay would write " + column + ", but the publisher does not",
			Example: column + " = NULL", Key: "table.published_at", Advice: "remove the key, or map another column"})
	case 2*len(shifted) > len(marked):
		r.add(true, shifted, e.shiftedTime(shifted[0], column, "table.published_at"))
	default:
		r.note("Column "+column+" does not have the time of delivery in some delivered rows", len(unset)+len(shifted))
	}
}

// shiftedTime describes a column that does not have the current time. key is the one that maps it.
func (e *evidence) shiftedTime(h *history, column, key string) Finding {
	offset, _ := clockOffset(h, column)
	f := Finding{Name: "zone", What: "the publisher writes another time to " + column, Key: key,
		Example: e.shown.assignment(h.last, column) + " at " + h.last.At.UTC().Format(time.TimeOnly) + " UTC"}
	i := slices.IndexFunc(e.columns, func(c rowstore.Column) bool { return c.Name == column })
	switch c := e.columns[i]; {
	case c.Is("number") && offset.Abs() > maxZoneGap:
		f.Key, f.Value = "table.unit", map[int]string{10: "s", 13: "ms", 16: "us"}[len(h.last.Values[c.Name])]
	case c.Is("number"), offset.Abs() > maxZoneGap:
	case !c.Is("time") || c.Is("naive"):
		// The stored text is the time on the publisher's wall clock.
		text := h.last.Values[c.Name]
		if f.Key = "table.zone"; len(text) >= len(time.DateTime) {
			if wall, err := time.Parse(time.DateTime, text[:10]+" "+text[11:len(time.DateTime)]); err == nil {
				zone := time.FixedZone("", int(wall.Sub(h.last.At).Round(zoneStep).Seconds()))
				f.Value, f.Advice = h.last.At.In(zone).Format(`"-07:00"`), "use the zone's name if it has daylight saving time"
			}
		}
	}
	return f
}

// judgeCreatedAt reports a zone or unit with which new rows appear to be created at another time.
func (e *evidence) judgeCreatedAt(r *Report) {
	column := e.table.CreatedAt
	rows := filter(e.rows, func(h *history) bool {
		_, ok := h.last.Times[column]
		return ok && h.origin == created && e.finished(h)
	})
	if len(rows) < enough || slices.ContainsFunc(r.Differences, func(f Finding) bool { return f.Name == "zone" }) {
		return
	}
	offset, _ := clockOffset(rows[0], column)
	if offset == 0 || slices.ContainsFunc(rows, func(h *history) bool {
		other, _ := clockOffset(h, column)
		return (other-offset).Abs() > zoneStep || other == 0
	}) {
		return
	}
	if f := e.shiftedTime(rows[0], column, "table.created_at"); f.Key != "table.created_at" {
		f.What = "new rows have another time in " + column + " than the mapping expects"
		r.add(offset > 0, rows, f) // an earlier time can be that of the business event
	}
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
			Example: e.shown.assignment(early[0].firstPending, column), Key: "table.next_attempt", Advice: "remove the key, or correct table.zone"})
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
