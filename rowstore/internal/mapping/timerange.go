package mapping

import (
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Indexable reports whether an index on a column has the order of time. On SQLite, it can mix formats.
func (s *Times) Indexable(name string) bool { return !s.loose[name] }

// IndexRange returns the end of a condition that an index on a time column can serve. It selects at
// least the rows from since to until, inclusive, so the caller must still compare Micros. A zero time
// is no bound. The result is empty unless the column is Indexable.
func (s *Times) IndexRange(name string, since, until time.Time) (where string) {
	if !s.Indexable(name) {
		return ``
	}
	margin := time.Second // for integers, which are rounded
	if s.timestamps.Has(name) || s.zone.named && s.IsLocal(name) {
		margin += clockChange
	}
	add := func(operator string, t time.Time) {
		if year := t.Year(); year > 1970 && (year < 2038 || t.Before(time.Now())) { // the range of MySQL's TIMESTAMP
			where += ` and ` + s.table.Qualified(name) + operator + s.literal(name, t)
		}
	}
	add(` >= `, since.Add(-margin))
	add(` <= `, until.Add(margin))
	return where
}

// literal returns a time in the type of a column.
func (s *Times) literal(name string, t time.Time) string {
	const layout = "'2006-01-02 15:04:05.000000'"
	class, kind, utc := s.table.Columns[name].Class, s.table.Kind(), t.UTC().Format(layout)
	switch {
	case class == sqldb.Integer:
		return strconv.FormatInt(t.UnixMicro()/int64(s.UnitMicros()), 10)
	case kind == outrider.SQLite:
		return t.UTC().Add(Duration(s.zone.offset)).Format(layout)
	case kind == outrider.Postgres && class == sqldb.Instant:
		return `(timestamp ` + utc + ` at time zone 'UTC')`
	case kind == outrider.Postgres:
		return `(timestamp ` + utc + ` at time zone 'UTC' at time zone ` + s.zone.name + `)`
	case s.timestamps.Has(name):
		return s.timestamps.Stored(`timestamp ` + utc)
	case class == sqldb.Instant || s.zone.utc:
		return `timestamp ` + utc
	}
	return `convert_tz(` + utc + `, '+00:00', ` + s.zone.name + `)`
}
