package migrate

import (
	"context"

	"github.com/outrider-dev/outrider"
)

// hasForeignEvents reports whether a MySQL database has an application's own outbox_events.
// Once another set has created outbox_migrations, only the columns distinguish that table
// from one that an interrupted migration left.
func (m *migrator) hasForeignEvents(ctx context.Context, q querier) (foreign bool, err error) {
	if m.Dialect != outrider.MySQL || m.Set != Stream {
		return false, nil
	}
	err = q.QueryRowContext(ctx, `select coalesce(sum(column_name in ('order_key', 'done_at')) < 2, false)
		from information_schema.columns where table_schema = database() and table_name = 'outbox_events'`).Scan(&foreign)
	return foreign, err
}

// unrecordedHint is the advice for a table that exists without a recorded migration.
func (m *migrator) unrecordedHint() string {
	hint := "if Outrider created the table, check that this user has the SELECT privilege on outbox_migrations, or run the statements on outbox_migrations that " +
		m.command("sql") + " prints; if the table belongs to another application, use a separate schema (on SQLite, a separate file) for the outbox"
	hint += m.emptiedHint()
	if m.Set == Stream {
		return "if this is your application's own outbox table, run: outrider adopt --table outbox_events --db DSN; " + hint
	}
	return hint
}

// emptiedHint is the last part of the advice for tables without rows in outbox_migrations.
func (m *migrator) emptiedHint() string {
	return "; if a test suite has emptied all tables, repair the test database with: outrider migrate truncate" + m.schema().flag()
}
