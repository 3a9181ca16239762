package mapping

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// readOnUpdate returns the value of Mapping.OnUpdate. It omits the columns that the login may not write.
func readOnUpdate(ctx context.Context, db *sqldb.DB, t *Table, times *Times) (list []Assignment, err error) {
	values := map[string]string{}
	for name, c := range t.Columns {
		if c.AutoUpdated && times.IsLocal(name) {
			values[name] = times.current(name)
		}
	}
	if len(values) == 0 {
		return nil, nil
	}
	schema, table := sqldb.SplitName(t.Name)
	err = db.Rows(ctx, func(r *sql.Rows) error {
		var name string
		err := r.Scan(&name)
		if values[name] != "" {
			list = append(list, Assignment{name, values[name]})
		}
		return err
	}, `select column_name from information_schema.columns where table_schema = coalesce(nullif(?, ''), database()) and table_name = ?
		and privileges like '%update%' order by ordinal_position`, schema, table)
	if err != nil {
		return nil, fmt.Errorf("rowstore: read the column privileges of %s: %w", t.Name, db.Explain(err))
	}
	return list, nil
}

// serverZone is the value of Spec.OnUpdateZone that selects the server's default zone.
const serverZone = "server"

// readOnUpdateZone returns the value of Times.onUpdateZone. It checks a configured zone, because
// convert_tz would write NULL for an unknown one.
func readOnUpdateZone(ctx context.Context, db *sqldb.DB, t *Table) (string, error) {
	name := cmp.Or(t.OnUpdateZone, inferSessionZone(t))
	switch {
	case strings.EqualFold(name, serverZone):
		return `@@global.time_zone`, nil
	case strings.EqualFold(name, "UTC"): // the name would need the time zone tables
		return `'+00:00'`, nil
	case t.OnUpdateZone == "":
		return db.Literal(name), nil
	}
	var known bool
	if err := db.Row(ctx, []any{&known}, `select convert_tz(utc_timestamp(), '+00:00', ?) is not null`, name); err != nil {
		return "", fmt.Errorf("check on_update_zone: %w", err)
	}
	if !known {
		return "", mismatch(outrider.WithHint(fmt.Errorf("on_update_zone: %q: %w", name, errNoZone),
			"use server, UTC or an offset such as +09:00; named zones require the server's time zone tables: see mysql_tzinfo_to_sql"))
	}
	return db.Literal(name), nil
}

// sessionTime matches a column's default that is in the zone of the session, which utc_timestamp() is not.
var sessionTime = regexp.MustCompile(`(?i)^\(*(current_timestamp|now|sysdate)\b`)

// inferSessionZone returns the likely zone of the application's sessions, which Outrider cannot see.
// If they fill a mapped DATETIME through its default, they have the zone of that column.
func inferSessionZone(t *Table) string {
	for _, name := range t.TimeColumns() {
		if c := t.Columns[name]; c != nil && c.Class == sqldb.LocalTime && sessionTime.MatchString(c.Default) {
			return t.Zone
		}
	}
	return serverZone
}

// current returns the current time as the application stores it in a column, or "" if that is unknown.
func (s *Times) current(name string) string {
	switch c := s.table.Columns[name]; {
	case slices.Contains(s.table.TimeColumns(), name):
		return s.NowPlus(name, `0`)
	case s.timestamps.Has(name):
		return s.timestamps.Stored(utcNow(c))
	case c.AutoUpdated && c.Class == sqldb.LocalTime:
		return `convert_tz(` + utcNow(c) + `, '+00:00', ` + s.onUpdateZone + `)`
	}
	return ""
}

// utcNow has the precision of a column. With more digits, the value could be rounded up into the future.
func utcNow(c *sqldb.Column) string {
	_, digits, _ := strings.Cut(c.Type, "(")
	digits, _, _ = strings.Cut(digits, ")")
	return `utc_timestamp(` + digits + `)`
}
