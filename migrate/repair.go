package migrate

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// ownTables returns the tables and views of the set that migrations created. If their rows in
// outbox_migrations are missing, it restores those.
func (m *migrator) ownTables(ctx context.Context, c *sql.Conn) (tables []string, repaired bool, err error) {
	s, err := m.history(ctx, c)
	if err != nil || !s.recorded {
		return nil, false, err
	}
	if err := m.compare(s); err != nil {
		return nil, false, err
	}
	if s.version() > 0 {
		return m.files[s.version()-1].tables, false, nil
	}
	version, err := m.unrecordedVersion(ctx, c)
	if err != nil || version == 0 {
		return nil, false, err
	}
	for _, f := range m.files[:version] {
		if _, err := c.ExecContext(ctx, m.recordSQL(f)); err != nil {
			return nil, false, fmt.Errorf("record version %d of set %s: %w", f.version, m.Set, err)
		}
	}
	if m.Set == Positions {
		err = restoreLayoutRow(ctx, c)
	}
	return m.files[version-1].tables, true, err
}

// unrecordedVersion infers the version of the set from its tables. It returns 0 if they are absent
// or belong to an application, which can have its own outbox_events, outbox_tasks or inbox_events.
func (m *migrator) unrecordedVersion(ctx context.Context, q querier) (int, error) {
	if m.Set == Inbox {
		if own, err := m.isOwnInbox(ctx, q); !own {
			return 0, err
		}
	}
	var matching []int // the versions with the most tables, all of which exist
	for _, f := range m.files {
		tables := slices.DeleteFunc(slices.Clone(f.tables), func(table string) bool { return table == "outbox_state" }) // a view
		var found int
		if err := q.QueryRowContext(ctx, m.exists(tables...)).Scan(&found); err != nil {
			return 0, err
		}
		if found < len(tables) {
			break
		}
		if len(matching) > 0 && len(f.tables) > len(m.files[matching[0]-1].tables) {
			matching = nil
		}
		matching = append(matching, f.version)
	}
	if len(matching) == 0 {
		return 0, nil
	}
	return m.newestApplied(ctx, q, matching)
}

// appliedSQL has a query for each migration that adds no table. It reports whether the migration was applied.
var appliedSQL = map[migrationKey]string{
	{outrider.Postgres, Stream, 2}: `select exists (select from pg_trigger where tgrelid = to_regclass('outbox_leases') and tgname = 'outbox_leases_gen')`,
	{outrider.Postgres, Stream, 3}: `select not exists (select from pg_attribute where attrelid = to_regclass('outbox_events') and attname = 'lane')`,
	{outrider.MySQL, Positions, 3}: `select exists (select 1 from information_schema.views where table_schema = database() and table_name = 'outbox_state')`,
	{outrider.MySQL, Stream, 3}:    hasIDDefaultSQL("outbox_events", "event_id"),
	{outrider.MySQL, Tasks, 2}:     hasIDDefaultSQL("outbox_tasks", "task_id"),
	{outrider.Postgres, Rows, 5}:   `select to_regclass('outbox_guard_do_not_drop_outrider_state') is not null`,
	{outrider.Postgres, Tasks, 5}:  `select to_regclass('outbox_guard_do_not_drop_outrider_tables') is not null`,
	{outrider.SQLite, Stream, 2}:   `select exists (select 1 from sqlite_master where name = 'outbox_journal_keep_start')`,

	{outrider.Postgres, Stream, 5}: hasColumnSQL(outrider.Postgres, "outbox_relays", "matches"),
	{outrider.Postgres, Rows, 3}:   hasColumnSQL(outrider.Postgres, "outbox_row_relays", "matches"),
	{outrider.MySQL, Stream, 4}:    hasColumnSQL(outrider.MySQL, "outbox_relays", "matches"),
	{outrider.MySQL, Positions, 4}: hasColumnSQL(outrider.MySQL, "outbox_stream_relays", "matches"),
	{outrider.MySQL, Rows, 3}:      hasColumnSQL(outrider.MySQL, "outbox_row_relays", "matches"),
	{outrider.SQLite, Stream, 4}:   hasColumnSQL(outrider.SQLite, "outbox_relays", "matches"),
	{outrider.SQLite, Rows, 3}:     hasColumnSQL(outrider.SQLite, "outbox_row_relays", "matches"),

	{outrider.Postgres, Rows, 4}: hasColumnSQL(outrider.Postgres, "outbox_row_deliveries", "fingerprints"),
	{outrider.MySQL, Rows, 4}:    hasColumnSQL(outrider.MySQL, "outbox_row_deliveries", "fingerprints"),
	{outrider.SQLite, Rows, 4}:   hasColumnSQL(outrider.SQLite, "outbox_row_deliveries", "fingerprints"),

	{outrider.Postgres, Tasks, 3}: hasColumnSQL(outrider.Postgres, "outbox_tasks", "failed_key"),
	{outrider.MySQL, Tasks, 4}:    hasColumnSQL(outrider.MySQL, "outbox_tasks", "failed_key"),
	{outrider.SQLite, Tasks, 3}:   hasColumnSQL(outrider.SQLite, "outbox_tasks", "failed_key"),
}

func hasColumnSQL(dialect outrider.Dialect, table, column string) string {
	switch dialect {
	case outrider.Postgres:
		return `select exists (select from pg_attribute where attrelid = to_regclass('` + table + `') and attname = '` + column + `')`
	case outrider.MySQL:
		return `select exists (select 1 from information_schema.columns where table_schema = database() and table_name = '` + table + `' and column_name = '` + column + `')`
	default:
		return `select exists (select 1 from pragma_table_info('` + table + `') where name = '` + column + `')`
	}
}

type migrationKey struct {
	dialect outrider.Dialect
	set     Set
	version int
}

// newestApplied chooses among ascending versions that have the same tables.
func (m *migrator) newestApplied(ctx context.Context, q querier, versions []int) (int, error) {
	for _, version := range slices.Backward(versions[1:]) {
		query, known := appliedSQL[migrationKey{m.Dialect, m.Set, version}]
		if !known {
			return 0, outrider.WithHint(fmt.Errorf("%w: the tables of set %s are not recorded in outbox_migrations, and could be at any of the versions %v", ErrDrift, m.Set, versions),
				"the tables cannot be repaired; drop the test database and create it again")
		}
		var applied bool
		if err := q.QueryRowContext(ctx, query).Scan(&applied); err != nil || applied {
			return version, err
		}
	}
	return versions[0], nil
}

// isOwnInbox checks the columns and the index, because no other table identifies the inbox set.
func (m *migrator) isOwnInbox(ctx context.Context, q querier) (bool, error) {
	var fingerprint sql.NullString
	if err := q.QueryRowContext(ctx, m.fingerprintPrefix()+"select "+m.fingerprintSQL([]string{"inbox_events"})).Scan(&fingerprint); err != nil {
		return false, err
	}
	_, objects := parseFingerprint(fingerprint.String)
	var columns []string
	indexed := false
	for what := range objects {
		if column, ok := strings.CutPrefix(what, "column inbox_events."); ok {
			columns = append(columns, column)
		}
		indexed = indexed || strings.HasSuffix(what, "inbox_events_handled_idx")
	}
	slices.Sort(columns)
	return indexed && slices.Equal(columns, []string{"consumer", "event_id", "handled_at"}), nil
}
