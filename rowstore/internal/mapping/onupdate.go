package mapping

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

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

// current returns the current time as the application stores it in a column, or "" if that is unknown.
func (s *Times) current(name string) string {
	switch c := s.table.Columns[name]; {
	case slices.Contains(s.table.TimeColumns(), name):
		return s.NowPlus(name, `0`)
	case c.AutoUpdated && c.Class == sqldb.LocalTime:
		// With more digits than the column has, the value could be rounded up into the future.
		_, digits, _ := strings.Cut(c.Type, "(")
		digits, _, _ = strings.Cut(digits, ")")
		return `convert_tz(utc_timestamp(` + digits + `), '+00:00', @@global.time_zone)`
	}
	return ""
}
