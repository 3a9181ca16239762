package copysql

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
)

const triggerLimit = "but further destinations receive a copy that a trigger makes when the row is written"

var (
	// currentTime matches the sources of the current time that usersql.Parse accepts in an event ID.
	currentTime = regexp.MustCompile(`(?i)\bunix_timestamp\s*\(\s*\)|\butc_(date|time)\b|\bage\s*\([^,]*\)|'(now|today|tomorrow|yesterday)'`)
	subquery    = regexp.MustCompile(`(?i)\b(select|table)\b`)
)

// expressions describes the user's SQL.
type expressions struct {
	columns  map[string][]string // that each setting reads
	binary   map[string]bool     // the settings of type bytea
	wholeRow bool                // an expression refers to the row itself
}

// checkExpressions refuses the SQL that a trigger would not evaluate as the relay does.
func checkExpressions(ctx context.Context, db *sqldb.DB, m *mapping.Mapping) (expressions, error) {
	x := expressions{columns: map[string][]string{}, binary: map[string]bool{}}
	_, table := sqldb.SplitName(m.Name)
	for _, s := range m.SQLSettings() {
		if strings.HasPrefix(s.Key, "on_delivery.") {
			continue
		}
		text, _ := mapping.Expression(s.Column)
		use := usersql.Field
		if s.Key == "where" {
			use = usersql.Condition
			if _, err := usersql.Parse(db.Kind(), "event_id", text, use); err != nil || currentTime.MatchString(text) {
				return x, &usersql.Error{Key: s.Key, Err: errors.New("depends on the current time or on chance, " + triggerLimit + "; use available_at or min_age for a delay")}
			}
		}
		e, err := usersql.Parse(db.Kind(), s.Key, text, use)
		if err != nil {
			return x, err
		}
		if err := refuseOtherTables(ctx, db, m, s.Key, text); err != nil {
			return x, err
		}
		// A trigger has the row under the table's name, but without its schema and system columns.
		err = usersql.Check(ctx, db, `(select * from `+m.Quoted+`) as `+m.Quote(table), []*usersql.Expression{e})
		if mistake, ok := errors.AsType[*usersql.Error](err); ok {
			return x, &usersql.Error{Key: s.Key, Err: fmt.Errorf("cannot be evaluated in the trigger that copies rows for further destinations: %w", mistake.Err)}
		} else if err != nil {
			return x, err
		}
		wholeRow := e.Names(db.Kind(), table, table) && m.Columns[table] == nil
		x.binary[s.Column], x.wholeRow = e.Binary, x.wholeRow || wholeRow
		x.columns[s.Column] = slices.DeleteFunc(slices.Sorted(maps.Keys(m.Columns)), func(column string) bool { return !wholeRow && !e.Names(db.Kind(), table, column) })
	}
	return x, nil
}

// refuseOtherTables refuses a subquery on a table, whose rows can change without firing the trigger.
// On MySQL, it would also lock them in the application's transaction.
func refuseOtherTables(ctx context.Context, db *sqldb.DB, m *mapping.Mapping, key, text string) error {
	fragment, err := sqldb.ParseFragment(db.Kind(), text)
	if err != nil || !subquery.MatchString(text) {
		return err
	}
	query := `select exists (select 1 from information_schema.tables where lower(table_name) = lower(?) and table_schema = coalesce(nullif(?, ''), database()))`
	if db.Kind() == outrider.Postgres {
		query = `select exists (select from pg_class c join pg_namespace n on n.oid = relnamespace where lower(relname) = lower(?)
			and relkind in ('r', 'p', 'v', 'm', 'f') and lower(?) in (lower(nspname), case when pg_table_is_visible(c.oid) then '' end))`
	}
	for _, name := range fragment.Names {
		var isTable bool
		if err := db.Row(ctx, []any{&isTable}, query, name.Text, name.Qualifier); err != nil {
			return err
		}
		if isTable && m.Columns[name.Text] == nil {
			return &usersql.Error{Key: key, Err: fmt.Errorf("reads table %s, %s; use only the row's own columns", name.Text, triggerLimit)}
		}
	}
	return nil
}

// refuseMovingRows refuses a PostgreSQL table in which a claim or a failure can move a row to
// another partition. The trigger would see each move as an insert.
func refuseMovingRows(ctx context.Context, db *sqldb.DB, m *mapping.Mapping) error {
	if db.Kind() != outrider.Postgres || !m.MarksClaims() && !m.HasFailedStatus() {
		return nil
	}
	var moves bool
	err := db.Row(ctx, []any{&moves}, `select exists (select from pg_partition_tree(to_regclass(?)) tree join pg_partitioned_table p on p.partrelid = tree.relid
		join pg_attribute a on a.attrelid = p.partrelid and a.attnum = any(p.partattrs) where a.attname = ?)`, m.Quoted, m.Status.Column)
	if moves {
		return &usersql.Error{Key: "status", Err: errors.New("is a partition key, so further destinations would receive a row again whenever its status changes; keep one destination")}
	}
	return err
}
