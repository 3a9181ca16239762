package mapping

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// SQLite has no type for times: one column can hold several text formats, with and without an
// offset, as well as numbers. The expressions in this file compare them as instants.

var timeName = regexp.MustCompile(`(?i:_at|_on|_?utc|time|timestamp|date|created|occurred)$|(At|On)$`)

// findLoose fills s.loose.
func (s *Times) findLoose(ctx context.Context, db *sqldb.DB) error {
	t := s.table
	if t.Kind() != outrider.SQLite || t.NativeTasks {
		return nil
	}
	for _, name := range t.TimeColumns() {
		s.loose[name] = name != ""
	}
	sorted := slices.Clone(t.OrderColumns)
	for _, term := range t.ClaimOrder {
		name, _, _ := ParseClaimTerm(term)
		sorted = append(sorted, t.Columns[name])
	}
	for _, c := range sorted {
		loose := s.loose[c.Name] || c.Class == sqldb.LocalTime || c.Class == sqldb.Text && timeName.MatchString(c.Name)
		if col := t.Quote(c.Name); !loose && c.Class == sqldb.Text {
			err := db.Row(ctx, []any{&loose}, `select coalesce(min(`+col+` glob '????-??-??*' and julianday(`+col+`) is not null), 0)
				from (select `+col+` from `+t.Quoted+` limit 100) where `+col+` is not null`)
			if err != nil {
				return fmt.Errorf("rowstore: table %s: read column %s: %w", t.Name, c.Name, db.Explain(err))
			}
		}
		s.loose[c.Name] = loose
	}
	return nil
}

// julianMillis converts a value to milliseconds of the Julian period, or to NULL if it is not a
// time. In addition to SQLite's own formats it reads what common drivers write: offsets without a
// colon, and Unix times too large to be seconds.
func (s *Times) julianMillis(col string) string {
	perSecond := `1e3`
	if s.table.Unit == "us" {
		perSecond = `1e6`
	}
	offset := `ltrim(substr(` + col + `, 20), '.0123456789 ')`
	millis := `round(86400000 * coalesce(julianday(` + col + `, 'auto'), case when ` + col + ` + 0 > 1e11 then julianday(` + col + ` / ` + perSecond + `, 'unixepoch') else ` +
		`julianday(replace(` + col + `, ` + offset + `, substr(` + offset + `, 1, 3) || ':' || substr(` + offset + ` || '00', 4, 2))) end))`
	if s.zone.offset == 0 {
		return millis
	}
	return `(` + millis + ` - (` + col + ` glob '?*[-:]*' and ` + col + ` not glob '*:*[-+Zz]*') * ` + strconv.FormatInt(s.zone.offset/1000, 10) + `)`
}

// mayPrecede returns a cheap condition on the stored value that holds for every time up to
// now + plus microseconds. Numbers sort before text, and an offset shifts text by less than a day.
func (s *Times) mayPrecede(name, plus string) string {
	col := s.table.Qualified(name)
	// Julian day numbers in a text column sort after the dates of this century.
	upTo, from := `date((`+s.table.Now()+` + `+plus+`) / 1e6, 'unixepoch', '+2 days')`, `'20:'`
	if s.table.Columns[name].Class == sqldb.Integer {
		upTo, from = s.NowPlus(name, plus), `''`
	}
	return `(` + col + ` <= ` + upTo + ` or ` + col + ` >= ` + from + `)`
}

// sortsAsInstant reports whether the order of a column differs from that of its stored values.
func (s *Times) sortsAsInstant(c *sqldb.Column) bool {
	return s.loose[c.Name] && c.Class != sqldb.Integer
}

// ReordersRows reports whether queries can return rows in another order than that of their sort keys.
func (s *Times) ReordersRows() bool {
	return slices.ContainsFunc(s.table.OrderColumns, s.sortsAsInstant)
}

// SortTerms returns the ORDER BY terms for column c, which the query spells col. SQLite's date
// functions round to milliseconds, so the fraction of the second breaks ties.
func (s *Times) SortTerms(c *sqldb.Column, col string) []string {
	if s.collated[c.Name] {
		return []string{sqldb.AsBytes(s.table.Kind(), col)}
	}
	if !s.sortsAsInstant(c) {
		return []string{col}
	}
	return []string{`coalesce(` + s.julianMillis(col) + `, ` + col + `)`, `(substr(` + col + `, 20, 1) = '.') * substr(` + col + `, 20)`}
}

// compareKeyParts compares the parts of two sort keys that belong to column c. A part holds a text
// time as it is stored, so two parts are compared as instants if both are calendar dates.
func (s *Times) compareKeyParts(c *sqldb.Column, x, y string) int {
	if s.loose[c.Name] && !numericKeyPart(c) {
		timeX, okX := s.parseKeyPart(x)
		timeY, okY := s.parseKeyPart(y)
		if okX && okY {
			return timeX.Compare(timeY)
		}
	}
	return strings.Compare(x, y)
}

// parseKeyPart reads the calendar formats of julianMillis.
func (s *Times) parseKeyPart(part string) (time.Time, bool) {
	fields := strings.Fields(strings.Replace(strings.ToUpper(strings.TrimSuffix(part, textEnd)), "T", " ", 1))
	text := strings.Join(fields[:min(len(fields), 3)], "") // date, time and offset, without a zone name
	local := time.FixedZone("", int(s.zone.offset/1e6))
	for _, clock := range []string{"15:04:05", "15:04", ""} {
		for _, offset := range []string{"Z07:00", "", "Z0700", "Z07"} {
			if t, err := time.ParseInLocation(time.DateOnly+clock+offset, text, local); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}
