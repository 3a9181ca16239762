package rowstore

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
)

// SQLite has no type for times: one column can hold several text formats, with and without an
// offset, as well as numbers. The expressions in this file compare them as instants.

var timeName = regexp.MustCompile(`(?i:_at|_on|_?utc|time|timestamp|date|created|occurred)$|(At|On)$`)

// findLooseTimes sets Column.looseTime.
func (e *events) findLooseTimes(ctx context.Context, d *db) error {
	if e.kind != outrider.SQLite || e.native() {
		return nil
	}
	for _, name := range []string{e.CreatedAt, e.AvailableAt, e.PublishedAt, e.NextAttempt, e.ClaimedAt} {
		if name != "" {
			e.columns[name].looseTime = true
		}
	}
	sorted := append([]*Column(nil), e.order...)
	for _, term := range e.ClaimOrder {
		name, _, _ := cutClaim(term)
		sorted = append(sorted, e.columns[name])
	}
	for _, c := range sorted {
		c.looseTime = c.looseTime || c.class == naives || c.class == texts && timeName.MatchString(c.Name)
		if c.looseTime || c.class != texts {
			continue
		}
		col := e.col(c.Name)
		err := d.row(ctx, []any{&c.looseTime}, `select coalesce(min(`+col+` glob '????-??-??*' and julianday(`+col+`) is not null), 0)
			from (select `+col+` from `+e.table+` limit 100) where `+col+` is not null`)
		if err != nil {
			return fmt.Errorf("rowstore: table %s: read column %s: %w", e.Name, c.Name, d.explain(err))
		}
	}
	return nil
}

// julianMillis converts a SQLite value to milliseconds of the Julian period, or to NULL if it is
// not a time. In addition to SQLite's own formats it reads what common drivers write: offsets
// without a colon, and Unix times too large to be seconds.
func (e *events) julianMillis(col string) string {
	perSecond := `1e3`
	if e.Unit == "us" {
		perSecond = `1e6`
	}
	offset := `ltrim(substr(` + col + `, 20), '.0123456789 ')`
	millis := `round(86400000 * coalesce(julianday(` + col + `, 'auto'), case when ` + col + ` + 0 > 1e11 then julianday(` + col + ` / ` + perSecond + `, 'unixepoch') else ` +
		`julianday(replace(` + col + `, ` + offset + `, substr(` + offset + `, 1, 3) || ':' || substr(` + offset + ` || '00', 4, 2))) end))`
	if e.zone.offset == 0 {
		return millis
	}
	return `(` + millis + ` - (` + col + ` glob '?*[-:]*' and ` + col + ` not glob '*:*[-+Zz]*') * ` + strconv.FormatInt(e.zone.offset/1000, 10) + `)`
}

// micros returns the time in a column as microseconds since 1970.
func (e *events) micros(c *Column) string {
	col := e.col(c.Name)
	if !c.looseTime {
		return e.microsOf(c, col)
	}
	parsed := `(cast(` + e.julianMillis(col) + ` as integer) - 210866760000000) * 1000`
	if c.class == integer {
		return `case when typeof(` + col + `) = 'text' then ` + parsed + ` else ` + e.microsOf(c, col) + ` end`
	}
	return parsed
}

// integerMicros converts a Unix time to microseconds. Applications write the largest integer for
// "never", so the value is clamped before it can overflow.
func (e *events) integerMicros(col string) string {
	if e.unit() > 1 {
		limit := strconv.FormatInt(math.MaxInt64/int64(e.unit()), 10)
		col = `case when ` + col + ` + 0 > ` + limit + ` then ` + limit + ` when ` + col + ` < -` + limit + ` then -` + limit + ` else ` + col + ` end * ` + strconv.Itoa(e.unit())
	}
	if e.kind == outrider.SQLite { // an integer column can hold fractions
		return `cast(` + col + ` as integer)`
	}
	return col
}

// compareTime returns the condition "column op now + plus microseconds". plus occurs once in it,
// so it may be a placeholder. It must not be positive with < and <=, nor negative with >.
func (e *events) compareTime(name, op, plus string) string {
	c, col := e.columns[name], e.table+`.`+e.col(name)
	if !c.looseTime {
		return col + ` ` + op + ` ` + e.at(name, plus)
	}
	coarse := col + ` is not null`
	if strings.HasPrefix(op, `<`) {
		coarse = e.mayPrecede(c, `0`)
	} else if c.class == integer {
		coarse = col + ` >= ` + e.at(name, `0`) // includes text
	}
	// Text that is not a time is before or after all times, as it sorts.
	return coarse + ` and coalesce(` + e.micros(c) + `, case when ` + col + ` < datetime('now') then 0 else 9e18 end) ` + op + ` ` + e.now + ` + ` + plus
}

// mayPrecede returns a cheap condition on the stored value that holds for every time up to
// now + plus microseconds. Numbers sort before text, and an offset shifts text by less than a day.
func (e *events) mayPrecede(c *Column, plus string) string {
	col := e.table + `.` + e.col(c.Name)
	// Julian day numbers in a text column sort after the dates of this century.
	upTo, from := `date((`+e.now+` + `+plus+`) / 1e6, 'unixepoch', '+2 days')`, `'20:'`
	if c.class == integer {
		upTo, from = e.at(c.Name, plus), `''`
	}
	return `(` + col + ` <= ` + upTo + ` or ` + col + ` >= ` + from + `)`
}

// oldestBefore returns the end of a WHERE clause for rows whose time is at least age ago. On SQLite
// they are not sorted, and recent times are not parsed.
func (e *events) oldestBefore(name string, age time.Duration) string {
	c, plus := e.columns[name], strconv.FormatInt(-storekit.CeilMicros(age), 10)
	if !c.looseTime {
		return e.compareTime(name, `<=`, plus) + ` order by ` + e.sortBy(name)
	}
	return e.mayPrecede(c, plus) + ` and ` + e.micros(c) + ` <= ` + e.now + ` + ` + plus
}

// sortsAsInstant reports whether the order of a column differs from that of its stored values.
func (c *Column) sortsAsInstant() bool { return c.looseTime && c.class != integer }

// sortTerms returns the ORDER BY terms for column c, which the query spells col. SQLite's date
// functions round to milliseconds, so the fraction of the second breaks ties.
func (e *events) sortTerms(c *Column, col string) []string {
	if !c.sortsAsInstant() {
		return []string{col}
	}
	return []string{`coalesce(` + e.julianMillis(col) + `, ` + col + `)`, `(substr(` + col + `, 20, 1) = '.') * substr(` + col + `, 20)`}
}

// sortBy returns the ORDER BY terms for a column of the table.
func (e *events) sortBy(name string) string {
	return strings.Join(e.sortTerms(e.columns[name], e.table+`.`+e.col(name)), `, `)
}

// sortedBacklog is the number of pending rows from which sorting slows claims down noticeably.
const sortedBacklog = 5000

// sortWarning recommends an expression index if every claim sorts a large backlog. unset is a
// column that is NULL in the rows that are claimed first, or empty.
func (s *Store) sortWarning(ctx context.Context, unset string) (string, error) {
	e := s.events
	if !slices.ContainsFunc(e.order, (*Column).sortsAsInstant) || len(e.ClaimOrder) > 0 || e.Delivered == byNote {
		return "", nil
	}
	_, table := CutName(e.Name)
	index := table + "_instant_idx"
	var slow bool
	err := s.aside.row(ctx, []any{&slow}, `select not exists (select 1 from sqlite_master where name = ?)
		and exists (select 1 from `+e.table+` where `+e.pending+` limit 1 offset ?)`, index, sortedBacklog)
	if err != nil || !slow {
		return "", err
	}
	var terms []string
	if e.Status != nil {
		terms = append(terms, e.col(e.Status.Column))
	} else if e.Delivered == byMark {
		terms = append(terms, e.col(e.PublishedAt))
	}
	if unset != "" {
		terms = append(terms, e.col(unset))
	}
	for _, c := range e.order {
		terms = append(terms, e.sortTerms(c, e.col(c.Name))...)
	}
	return fmt.Sprintf("table %s: every claim sorts the backlog by time; to avoid this, run: create index %s on %s (%s, %s)",
		e.Name, e.quote(index), e.quote(table), strings.Join(terms, `, `), e.col(e.ID)), nil
}
