package mapping

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Times has the SQL that reads, writes and compares time columns. Times are passed as
// microseconds since 1970, whatever the type of the column.
type Times struct {
	table *Table
	zone  zone
	// timestamps is nil without timestamp_zone. Sort keys ignore it, so that adding the key does not change them.
	timestamps *sqldb.TimestampZone
	loose      map[string]bool // SQLite columns that can hold times in any format
	collated   map[string]bool // see findCollated
	// onUpdateZone is the SQL for the zone of MySQL's unmapped DATETIME ... ON UPDATE columns.
	onUpdateZone string
}

// zone is the time zone of timestamps that are stored without one.
type zone struct {
	utc    bool
	named  bool   // it is neither UTC nor an offset
	name   string // as an SQL expression
	offset int64  // microseconds east of UTC, for SQLite
}

func newTimes(ctx context.Context, db *sqldb.DB, t *Table) (*Times, error) {
	z, err := readZone(ctx, db, t.Zone)
	if err != nil {
		return nil, err
	}
	times := &Times{table: t, zone: z, loose: map[string]bool{}, collated: map[string]bool{}}
	if times.timestamps, err = t.TimestampConversion(t.Kind()); err == nil && t.TimestampZone != nil {
		err = checkTimestampColumns(t)
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: table %s: %w", t.Name, mismatch(err))
	}
	times.onUpdateZone, err = readOnUpdateZone(ctx, db, t)
	if err != nil {
		return nil, fmt.Errorf("rowstore: table %s: %w", t.Name, err)
	}
	if err := times.findLoose(ctx, db); err != nil {
		return nil, err
	}
	return times, times.findCollated(ctx, db)
}

// TimeColumns returns the columns that are mapped as times. A key that is not mapped yields "".
func (s *Spec) TimeColumns() []string {
	return []string{s.CreatedAt, s.AvailableAt, s.PublishedAt, s.NextAttempt, s.ClaimedAt, s.ExpiresAt}
}

// TimestampConversion returns the conversion that TimestampZone describes, or nil.
func (s *Spec) TimestampConversion(kind outrider.Dialect) (*sqldb.TimestampZone, error) {
	if s.TimestampZone == nil {
		return nil, nil
	}
	return sqldb.NewTimestampZone(kind, s.TimestampZone.Zone, s.TimestampZone.Columns, s.TimestampZone.Columns)
}

// Setting returns the configuration key that determines how a time column is read, or "" if none does.
func (s *Times) Setting(name string) string {
	if c := s.table.Columns[name]; c != nil {
		return c.Class.TimeSetting(s.table.Kind())
	}
	return ""
}

// IgnoresZone reports whether zone is not UTC, although it applies to no time, no sort key and no column in where.
func (s *Times) IgnoresZone() bool {
	return !s.zone.utc && !slices.ContainsFunc(slices.Concat(s.table.TimeColumns(), s.table.Order, s.table.sql.columns[s.table.sql.condition]), func(name string) bool {
		return s.loose[name] || s.Setting(name) == "zone" && s.table.Columns[name].Class.IsTime()
	})
}

// IsLocal reports whether a column stores the application's local time.
func (s *Times) IsLocal(name string) bool {
	return s.table.Columns[name].Class == sqldb.LocalTime || s.timestamps.Has(name)
}

var errNoZone = errors.New("unknown time zone")

// readZone parses an offset, or checks that the database knows a named zone.
func readZone(ctx context.Context, db *sqldb.DB, name string) (zone, error) {
	z := zone{utc: name == "UTC" || name == "+00:00", name: db.Literal(name)}
	var sign byte
	var h, m int64
	if n, _ := fmt.Sscanf(name, "%c%d:%d", &sign, &h, &m); n == 3 && len(name) == 6 && (sign == '+' || sign == '-') {
		if z.offset = (h*60 + m) * 60_000_000; sign == '-' {
			z.offset = -z.offset
		}
		if db.Kind() == outrider.Postgres { // in a string, it would reverse the sign
			z.name = `interval ` + z.name
		}
		return z, nil
	}
	z.named = !z.utc
	var err error
	known := z.utc
	switch {
	case known:
	case db.Kind() == outrider.Postgres:
		err = db.Row(ctx, []any{&known}, `select exists (select from pg_timezone_names where name = ?)`, name)
	case db.Kind() == outrider.MySQL:
		err = db.Row(ctx, []any{&known}, `select convert_tz('2020-01-01 00:00:00', ?, '+00:00') is not null`, name)
	}
	if err != nil {
		return z, fmt.Errorf("rowstore: zone %q: %w", name, err)
	}
	if !known {
		hint := "use UTC or an offset such as +09:00"
		if db.Kind() == outrider.MySQL {
			hint += "; named zones require the server's time zone tables: see mysql_tzinfo_to_sql"
		}
		return z, fmt.Errorf("rowstore: %w", mismatch(outrider.WithHint(fmt.Errorf("zone %q: %w", name, errNoZone), hint)))
	}
	return z, nil
}

// UnitMicros is the number of microseconds in one unit of an integer time.
func (s *Times) UnitMicros() int {
	return map[string]int{"s": 1_000_000, "ms": 1000, "us": 1}[s.table.Unit]
}

// Micros returns the time in a column, or NULL if name is empty.
func (s *Times) Micros(name string) string {
	if name == "" {
		return `null`
	}
	c, col := s.table.Columns[name], s.table.Quote(name)
	if s.timestamps.Has(name) {
		col = s.timestamps.Instant(col)
	}
	if !s.loose[name] {
		return s.storedMicros(c, col, s.zone)
	}
	parsed := `(cast(` + s.julianMillis(col) + ` as integer) - 210866760000000) * 1000`
	if c.Class == sqldb.Integer {
		return `case when typeof(` + col + `) = 'text' then ` + parsed + ` else ` + s.storedMicros(c, col, s.zone) + ` end`
	}
	return parsed
}

// WallMicros converts an expression of a column's type as if the mapping's zones were UTC.
func (s *Times) WallMicros(name, expression string) string {
	return s.storedMicros(s.table.Columns[name], expression, zone{utc: true, name: s.table.Literal("UTC")})
}

// CreationStamp returns a number that distinguishes rows with the same ID, or 0. It ignores the
// zone, because it is only compared with itself. qualifier is empty, or a table name and a dot.
func (s *Times) CreationStamp(qualifier string) string {
	if !s.table.HasFixedCreationTime() {
		return `0`
	}
	return `coalesce(` + s.WallMicros(s.table.CreatedAt, qualifier+s.table.Quote(s.table.CreatedAt)) + `, 0)`
}

// storedMicros converts an expression of a column's type. Sort keys and {done} persist its result,
// which therefore must not change between releases. To compare times, use Micros.
func (s *Times) storedMicros(c *sqldb.Column, col string, z zone) string {
	switch kind := s.table.Kind(); {
	case c.Class == sqldb.Integer:
		return s.integerMicros(col)
	case kind == outrider.Postgres:
		at := col
		if c.Class == sqldb.LocalTime {
			at = `(` + col + ` at time zone ` + z.name + `)`
		}
		// Infinity becomes the end of the year 9999, and -infinity the year 1.
		return `case when not isfinite(` + col + `) then case when ` + col + ` > 'epoch' then 253402300799000000 else -62135596800000000 end
			else (extract(epoch from ` + at + `) * 1000000)::bigint end`
	case kind == outrider.MySQL && (c.Class == sqldb.Instant || z.utc):
		return `timestampdiff(microsecond, '1970-01-01 00:00:00', ` + col + `)`
	case kind == outrider.MySQL:
		return `timestampdiff(microsecond, '1970-01-01 00:00:00', convert_tz(` + col + `, ` + z.name + `, '+00:00'))`
	}
	return `(cast(round((julianday(` + col + `) - 2440587.5) * 86400000.0) as integer) * 1000 - ` + strconv.FormatInt(z.offset, 10) + `)`
}

// integerMicros converts a Unix time. Applications write the largest integer for "never", so the
// value is clamped before it can overflow.
func (s *Times) integerMicros(col string) string {
	if unit := s.UnitMicros(); unit > 1 {
		limit := strconv.FormatInt(math.MaxInt64/int64(unit), 10)
		col = `case when ` + col + ` + 0 > ` + limit + ` then ` + limit + ` when ` + col + ` < -` + limit + ` then -` + limit + ` else ` + col + ` end * ` + strconv.Itoa(unit)
	}
	if s.table.Kind() == outrider.SQLite { // an integer column can hold fractions
		return `cast(` + col + ` as integer)`
	}
	return col
}

// NowPlus returns the current time plus some microseconds, in the type of a column. plus is an
// expression, such as 0 or a placeholder. For the start or end of a wait, use FromNow.
func (s *Times) NowPlus(name, plus string) string {
	class, kind, now := s.table.Columns[name].Class, s.table.Kind(), s.table.Now()
	switch {
	case class == sqldb.Integer:
		return `(` + now + ` + ` + plus + `) / ` + strconv.Itoa(s.UnitMicros())
	case kind == outrider.Postgres:
		t := `statement_timestamp() + ` + s.interval(plus)
		if class == sqldb.Instant {
			return t
		}
		return `((` + t + `) at time zone ` + s.zone.name + `)`
	case kind == outrider.MySQL:
		t := `utc_timestamp(6) + ` + s.interval(plus)
		if s.timestamps.Has(name) {
			return s.timestamps.Stored(t)
		}
		if class == sqldb.Instant || s.zone.utc {
			return t
		}
		return `convert_tz(` + t + `, '+00:00', ` + s.zone.name + `)`
	}
	return `strftime('%Y-%m-%d %H:%M:%f', (` + now + ` + ` + plus + ` + ` + strconv.FormatInt(s.zone.offset, 10) + `) / 1000000.0, 'unixepoch')`
}

// Compare returns the condition "column op FromNow(d)". d must not exceed a minute
// with < and <=, nor be negative with >.
func (s *Times) Compare(name, op string, d time.Duration) string {
	col := s.table.Qualified(name)
	if !s.loose[name] {
		return col + ` ` + op + ` ` + s.FromNow(name, d)
	}
	coarse := col + ` is not null`
	if strings.HasPrefix(op, `<`) {
		coarse = s.mayPrecede(name, strconv.FormatInt(time.Minute.Microseconds(), 10))
	} else if s.table.Columns[name].Class == sqldb.Integer {
		coarse = col + ` >= ` + s.NowPlus(name, `0`) // includes text
	}
	// Text that is not a time is before or after all times, as it sorts.
	return coarse + ` and coalesce(` + s.Micros(name) + `, case when ` + col + ` < datetime('now') then 0 else 9e18 end) ` + op + ` ` + s.table.Now() + ` + ` + microsLiteral(d)
}

// OldestBefore returns the end of a WHERE clause for rows whose time is at least age ago. On SQLite
// they are not sorted, and recent times are not parsed.
func (s *Times) OldestBefore(name string, age time.Duration) string {
	if !s.loose[name] {
		return s.Compare(name, `<=`, -age) + ` order by ` + s.SortBy(name)
	}
	plus := microsLiteral(-age)
	return s.mayPrecede(name, plus) + ` and ` + s.Micros(name) + ` <= ` + s.table.Now() + ` + ` + plus
}

// SortBy returns the ORDER BY terms for a column of the table.
func (s *Times) SortBy(name string) string {
	return strings.Join(s.SortTerms(s.table.Columns[name], s.table.Qualified(name)), `, `)
}

// Duration converts microseconds, up to a century. Applications write the year 9999 for "never",
// which is beyond the range of time.Duration.
func Duration(micros int64) time.Duration {
	return time.Duration(min(micros, 100*365*24*time.Hour.Microseconds())) * time.Microsecond
}
