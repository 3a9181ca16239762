package outridertest

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
)

// Querier is a *sql.Tx, *sql.Conn or *sql.DB.
type Querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// PgxRows is the part of pgx.Rows that this package uses.
type PgxRows interface {
	Next() bool
	Scan(dest ...any) error
	Err() error
	Close()
}

// PgxQuerier is a pgx.Tx, *pgx.Conn or *pgxpool.Pool. The compiler infers R.
type PgxQuerier[R PgxRows] interface {
	Query(ctx context.Context, query string, args ...any) (R, error)
}

// Watcher reads the events and tasks that were enqueued after it was created.
type Watcher struct {
	t             testing.TB
	dialect       outrider.Dialect
	query         func(query string, args ...any) (PgxRows, error)
	inTransaction bool
	events, tasks watchedTable
}

// watchedTable is a table and its highest ID when the Watcher was created.
type watchedTable struct {
	name  string
	after int64
	err   error // reported only if the test uses the table
}

// Watch returns a Watcher for the tables of an Outbox. Call it before the code under test.
//
// With a transaction, the Watcher returns what that transaction enqueues, so parallel tests can
// share a database. On MySQL, this requires REPEATABLE READ, the server's default. With a *sql.DB or a
// connection, it returns everything that becomes visible there.
func Watch(t testing.TB, outbox *outrider.Outbox, q Querier) *Watcher {
	t.Helper()
	_, inTransaction := q.(interface{ Commit() error })
	return newWatcher(t, outbox, inTransaction, func(query string, args ...any) (PgxRows, error) {
		rows, err := q.QueryContext(context.WithoutCancel(t.Context()), query, args...) //nolint:rowserrcheck // Watcher.each checks it
		return sqlRows{rows}, err
	})
}

// WatchPgx is Watch for pgx.
func WatchPgx[R PgxRows](t testing.TB, outbox *outrider.Outbox, q PgxQuerier[R]) *Watcher {
	t.Helper()
	_, inTransaction := q.(interface{ Commit(context.Context) error })
	return newWatcher(t, outbox, inTransaction, func(query string, args ...any) (PgxRows, error) {
		return q.Query(context.WithoutCancel(t.Context()), query, args...)
	})
}

type sqlRows struct{ *sql.Rows }

func (r sqlRows) Close() { r.Rows.Close() }

func newWatcher(t testing.TB, outbox *outrider.Outbox, inTransaction bool, query func(string, ...any) (PgxRows, error)) *Watcher {
	t.Helper()
	w := &Watcher{t: t, dialect: outbox.Dialect(), query: query, inTransaction: inTransaction}
	w.events, w.tasks = w.mark(outbox.EventTable()), w.mark(outbox.TaskTable())
	return w
}

func (w *Watcher) mark(name string) watchedTable {
	table, exists := watchedTable{name: name}, true
	if w.dialect == outrider.Postgres { // a query of a missing table would abort the transaction
		table.err = w.each(func(r PgxRows) error { return r.Scan(&exists) }, "select to_regclass($1::text) is not null", name)
	}
	if !exists {
		table.err = fmt.Errorf("the table %s does not exist", name)
	} else if table.err == nil {
		table.err = w.each(func(r PgxRows) error { return r.Scan(&table.after) }, "select coalesce(max(id), 0) from "+name)
	}
	return table
}

// each calls scan for each row of a query.
func (w *Watcher) each(scan func(PgxRows) error, query string, args ...any) error {
	rows, err := w.query(query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := scan(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// Events returns the events in order. ID and ContentType are filled in, and a Delay appears as AvailableAt.
func (w *Watcher) Events() (events []outrider.Event) {
	w.t.Helper()
	for _, r := range w.read(w.events, "event_id", "event_type, aggregate_type, aggregate_id, event_key, '', false, '', 0", "") {
		events = append(events, r.event())
	}
	return events
}

// Tasks returns the tasks in order, without the canceled ones. ID and ContentType are filled in, and a Delay appears as AvailableAt.
func (w *Watcher) Tasks() (tasks []outrider.Task) {
	w.t.Helper()
	for _, r := range w.read(w.tasks, "task_id", "task_type, '', '', null, coalesce(unique_key, ''), unique_kept, group_key, priority", " --set tasks") {
		tasks = append(tasks, r.task())
	}
	return tasks
}

// Event returns the event of a type. It fails the test unless there is exactly one.
func (w *Watcher) Event(eventType string) outrider.Event {
	w.t.Helper()
	return onlyEvent(w.t, w.Events(), eventType)
}

// Task returns the task of a type. It fails the test unless there is exactly one.
func (w *Watcher) Task(taskType string) outrider.Task {
	w.t.Helper()
	return onlyTask(w.t, w.Tasks(), taskType)
}

// uncommitted selects the rows of the current PostgreSQL transaction, including its savepoints: no
// other uncommitted row is visible. The arithmetic extends the 32-bit xmin to 64 bits.
const uncommitted = ` and pg_xact_status((pg_current_xact_id()::text::bigint - 2147483648 +
	((xmin::text::bigint - pg_current_xact_id()::text::bigint + 2147483648) & 4294967295))::text::xid8) = 'in progress'`

func (w *Watcher) read(table watchedTable, idColumn, columns, migrateFlags string) (rows []row) {
	w.t.Helper()
	if table.err != nil {
		w.t.Fatalf("cannot watch %s: %v; to create the table, run: outrider migrate up%s", table.name, table.err, migrateFlags)
	}
	varying, where := idColumn+", headers, available_at", fmt.Sprintf("id > %d", table.after)
	if idColumn == "task_id" {
		where += " and status <> 'DISCARDED'"
	}
	if w.dialect == outrider.Postgres {
		varying = idColumn + "::text, headers::text, (extract(epoch from available_at) * 1000000)::bigint"
		if w.inTransaction {
			where += uncommitted
		}
	}
	err := w.each(func(from PgxRows) error {
		r, err := scanRow(from)
		rows = append(rows, r)
		return err
	}, fmt.Sprintf("select %s, payload, content_type, %s from %s where %s order by id", varying, columns, table.name, where))
	if err != nil {
		w.t.Fatalf("cannot read %s: %v", table.name, err)
	}
	return rows
}

func scanRow(from PgxRows) (r row, err error) {
	var id, headers []byte
	var availableAt *int64
	err = from.Scan(&id, &headers, &availableAt, &r.payload, &r.contentType, &r.messageType, &r.aggregateType, &r.aggregateID, &r.key, &r.unique, &r.once, &r.group, &r.priority)
	if err != nil {
		return r, err
	}
	if r.setID(id); availableAt != nil {
		r.availableAt = time.UnixMicro(*availableAt).UTC()
	}
	return r, r.setHeaders(headers)
}
