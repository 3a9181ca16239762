package migrate_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

const (
	insertTask       = "insert into outbox_tasks (task_type) values ('mail')"
	insertInboxEntry = "insert into inbox_events (consumer, event_id) values ('billing', 'first')"
)

// contendedTables has one committed task, an inbox, and an open transaction of the application.
type contendedTables struct {
	db      *sql.DB
	dialect outrider.Dialect
	tx      *sql.Tx
}

func newContendedTables(t *testing.T, db *sql.DB, dialect outrider.Dialect) contendedTables {
	t.Helper()
	mustUp(t, db, migrate.Options{Dialect: dialect, Set: migrate.Tasks})
	mustUp(t, db, migrate.Options{Dialect: dialect, Set: migrate.Inbox})
	mustExec(t, db, insertTask)
	tx, err := db.BeginTx(t.Context(), nil) // the end of the test rolls it back
	if err != nil {
		t.Fatal(err)
	}
	return contendedTables{db, dialect, tx}
}

func (c contendedTables) exec(t *testing.T, statement string) {
	t.Helper()
	if _, err := c.tx.ExecContext(t.Context(), statement); err != nil {
		t.Fatalf("the application's transaction: %v", err)
	}
}

func (c contendedTables) count(t *testing.T, from string) (n int) {
	t.Helper()
	if err := c.db.QueryRowContext(t.Context(), "select count(*) from "+from).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// truncateDuring requires that both Truncate and the transaction succeed. work continues the transaction.
func (c contendedTables) truncateDuring(t *testing.T, work func()) {
	t.Helper()
	result := make(chan error, 1)
	go func() {
		_, err := migrate.Truncate(t.Context(), c.db, migrate.Options{Dialect: c.dialect})
		result <- err
	}()
	work()
	if err := c.tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err != nil {
		t.Fatal(err)
	}
	if left := c.count(t, "outbox_tasks") + c.count(t, "inbox_events"); left != 0 {
		t.Errorf("%d rows are left", left)
	}
}

func TestPostgresTruncateGivesWay(t *testing.T) {
	t.Parallel()
	// This waits in the server, because a client could miss the brief attempts.
	const whenBlocking = `do $$ begin
		while not exists (select from pg_locks where relation = '%s'::regclass and granted
			and mode = 'AccessExclusiveLock' and pg_backend_pid() = any (pg_blocking_pids(pid))) loop
			perform pg_sleep(0.005);
		end loop;
		%s;
	end $$`
	for name, order := range map[string]struct{ first, second, secondTable string }{
		"inbox first": {insertInboxEntry, insertTask, "outbox_tasks"},
		"task first":  {insertTask, insertInboxEntry, "inbox_events"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := testdb.WithParams(testdb.Postgres(t), "deadlock_timeout=1h", "statement_timeout=1min") // only Truncate can end the deadlock
			c := newContendedTables(t, openPostgres(t, dsn, pgx.QueryExecModeCacheStatement), outrider.Postgres)
			c.exec(t, order.first)
			c.truncateDuring(t, func() { c.exec(t, fmt.Sprintf(whenBlocking, order.secondTable, order.second)) })
		})
	}
}

func TestPostgresTruncateFailsBehindOpenTransaction(t *testing.T) {
	t.Parallel()
	c := newContendedTables(t, openPostgres(t, testdb.Postgres(t), pgx.QueryExecModeCacheStatement), outrider.Postgres)
	c.exec(t, insertInboxEntry)
	_, err := migrate.Truncate(t.Context(), c.db, pg)
	if !sqldb.IsLockTimeout(err) || !strings.Contains(outrider.Hint(err), "commit or roll it back") {
		t.Errorf("got %v with the hint %q, want a lock timeout", err, outrider.Hint(err))
	}
	if left := c.count(t, "outbox_tasks"); left != 1 {
		t.Errorf("%d tasks are left, want 1", left)
	}
}

func TestMySQLTruncateRetriesAfterDeadlock(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, dsn string) {
		t.Helper()
		c := newContendedTables(t, openMySQL(t, dsn), outrider.MySQL)
		c.exec(t, insertInboxEntry+strings.Repeat(", ('billing', uuid())", 500)) // the server aborts the smaller transaction
		c.truncateDuring(t, func() {
			testkit.Until(t, "Truncate waits for the inbox", func() bool {
				return c.count(t, "information_schema.processlist where db = database() and info = 'delete from inbox_events'") == 1
			})
			c.exec(t, "update outbox_tasks set task_type = 'letter'")
		})
	})
}
