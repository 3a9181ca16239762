package adopt

import (
	"math"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/adopt/sample"
)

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
	const slack, busy, farthest = 60, 900, 14 * 3600 // seconds
	newest, ahead := "", int64(0)                    // seconds ahead of UTC
	for _, name := range names {
		if name == e.mapping.NextAttempt || name == e.mapping.AvailableAt || name == e.mapping.ExpiresAt {
			continue // these can be in the future
		}
		n, ok := e.db.Scalar(`select ` + e.db.SecondsAhead("max(t)") + ` from ` + e.table.Subquery(e.db.Quote(name)+" as t"))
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
		bound := int64(math.Ceil(float64(ahead-slack)/busy)) * busy
		if justWritten := bound%1800 == 0 && bound-ahead <= 3*slack; !justWritten { // common zones differ by half hours
			support = zoneLowerBound
		}
		return sample.FormatOffset(bound), why + ", but the newest " + newest + " would be in the future in " + zone + "; " + sample.FormatOffset(bound) +
			" is only a lower bound for the offset, so enter the application's time zone", support
	}
	return zone, why + "; no row is recent enough to confirm that the application uses it", zoneAssumed
}
