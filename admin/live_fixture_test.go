package admin

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

const fixturePoll = 200 * time.Millisecond

// liveOutbox has a relay and an operation runner. Its destination "orders" rejects
// events with the header "error" until it is repaired. An operation on more than two
// events requires approval.
type liveOutbox struct {
	db            *sql.DB
	events, tasks *ops.Service
	sink          *memsink.Sink
	repaired      atomic.Bool
}

func eachDatabase(t *testing.T, test func(*testing.T, *liveOutbox)) {
	t.Helper()
	for name, d := range map[string]struct {
		dialect outrider.Dialect
		create  func(testing.TB) string
		more    []migrate.Set
	}{
		"postgres":     {outrider.Postgres, testdb.Postgres, nil},
		"mysql":        {outrider.MySQL, testdb.MySQL, nil},
		"mysql-stream": {outrider.MySQL, testdb.MySQL, []migrate.Set{migrate.Positions}},
		"sqlite":       {outrider.SQLite, func(t testing.TB) string { return filepath.Join(t.TempDir(), "shop.db") }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "postgres" {
				testkit.FullOnly(t, "the postgres subtest")
			}
			t.Parallel()
			test(t, newLiveOutbox(t, d.dialect, d.create(t), d.more...))
		})
	}
}

func openTables(t *testing.T, dialect outrider.Dialect, dsn string, more ...migrate.Set) (db *sql.DB, events, tasks store.SQLStore) {
	t.Helper()
	ctx := t.Context()
	migrated := func(driver, dsn string) *sql.DB {
		db := must(sql.Open(driver, dsn))
		for _, set := range append([]migrate.Set{migrate.Stream, migrate.Tasks, migrate.Ops}, more...) {
			must(migrate.Up(ctx, db, migrate.Options{Dialect: dialect, Set: set}))
		}
		return db
	}
	switch dialect {
	case outrider.Postgres:
		c := pgstore.Config{DSN: dsn, IdlePoll: fixturePoll, Logger: quiet}
		return migrated("pgx", dsn), must(pgstore.Open(ctx, c)), must(pgstore.OpenTable(ctx, c, rowstore.OutboxTasks))
	case outrider.MySQL:
		c := mystore.Config{DSN: dsn, IdlePoll: fixturePoll, Logger: quiet}
		db, tasks = migrated("mysql", testdb.MySQLDriverDSN(t, dsn)), must(mystore.OpenTable(ctx, c, rowstore.OutboxTasks))
		if slices.Contains(more, migrate.Positions) {
			return db, must(mystore.OpenStream(ctx, c)), tasks
		}
		return db, must(mystore.Open(ctx, c)), tasks
	}
	c := sqlitestore.Config{Path: dsn, IdlePoll: fixturePoll, Logger: quiet}
	db = migrated("sqlite", dsn+"?_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)&_txlock=immediate")
	return db, must(sqlitestore.OpenStream(ctx, c)), must(sqlitestore.OpenTable(ctx, c, rowstore.OutboxTasks))
}

func newLiveOutbox(t *testing.T, dialect outrider.Dialect, dsn string, more ...migrate.Set) *liveOutbox {
	t.Helper()
	db, events, tasks := openTables(t, dialect, dsn, more...)
	var running sync.WaitGroup
	t.Cleanup(func() {
		running.Wait()
		events.Close()
		tasks.Close()
		db.Close()
	})
	o := &liveOutbox{db: db}
	o.sink = memsink.New(memsink.Config{Decide: o.decide})
	o.tasks = must(ops.NewService(ops.ServiceConfig{Store: tasks, Tasks: true, DB: db, Dialect: dialect, Logger: quiet}))
	o.events = must(ops.NewService(ops.ServiceConfig{
		Store: events, DB: db, Dialect: dialect, Logger: quiet, Policy: &ops.OperationPolicy{ApprovalAbove: 2},
		Doctor: ops.DoctorConfig{Destinations: []ops.DoctorDestination{{Name: "orders", Open: func() (sink.Sink, error) { return o.sink, nil }}}},
	}))
	recorder := must(ops.NewRecorder(o.events, ops.RecorderConfig{Interval: 2 * time.Second}))
	r := must(relay.New(patient.Relay(relay.Config{Store: events, Logger: quiet, Hooks: recorder.Hooks(relay.Hooks{}),
		Destinations: []relay.Destination{{Name: "orders", Sink: o.sink}}})))
	running.Go(func() { recorder.Run(t.Context(), r.Health) })
	running.Go(func() { must(ops.NewRunner(o.events, ops.RunnerConfig{Poll: fixturePoll})).Run(t.Context()) })
	running.Go(func() {
		if err := r.Run(t.Context()); err != nil {
			t.Log("relay:", err) // a test can end during a database outage
		}
	})
	return o
}

func (o *liveOutbox) decide(_ context.Context, m sink.Message) sink.Result {
	if message := m.Headers["error"]; message != "" && !o.repaired.Load() {
		return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New(message)}
	}
	return memsink.Deliver
}

// startWorker returns when task 1 is running and task 2 has failed twice. Both are the table's first tasks.
func (o *liveOutbox) startWorker(t *testing.T) {
	t.Helper()
	c := o.tasks.Config()
	must(c.DB.Exec(`insert into outbox_tasks (task_type, group_key, unique_key) values ('Export', 'acme', 'account-42'), ('Import', '', null)`))
	w := must(task.New(task.Config{
		Tasks: must(c.Store.(*rowstore.Store).Tasks(t.Context(), "tasks", time.Millisecond)), Concurrency: 4, SharedRate: 100, Poll: 20 * time.Millisecond, Logger: quiet,
		Types: map[string]task.Type{
			"Export": {Concurrency: 2, GroupConcurrency: 1, SharedRate: 100.0 / 60, Do: func(context.Context, *store.Task) error { <-t.Context().Done(); return nil }},
			"Import": {MaxAttempts: 2, Do: func(context.Context, *store.Task) error {
				return errors.New("no such <file>\n\tat Import.run\n\tat main")
			}},
		},
	}))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { w.Run(t.Context()) })
	testkit.Until(t, "the worker's report and both tasks", func() bool {
		started := must(o.tasks.Events(t.Context(), ops.EventsRequest{Where: "state:publishing,failed"})).Events
		return len(started) == 2 && started[1].State == "FAILED" && len(must(o.tasks.Workers(t.Context()))) == 1
	})
}

func (o *liveOutbox) sources() []Source { return []Source{SourceOf(o.events), SourceOf(o.tasks)} }

// add commits events and one task.
func (o *liveOutbox) add(ctx context.Context, events ...outrider.Event) error {
	c := o.events.Config()
	outbox, tx := must(outrider.New(outrider.Config{Dialect: c.Dialect, MaxPayload: 10 << 20})), must(c.DB.BeginTx(ctx, nil))
	_, err := outbox.AddTasks(ctx, tx, outrider.Task{Type: "SendReceipt", Payload: []byte("{}")})
	return errors.Join(err, outbox.Add(ctx, tx, events...), tx.Commit())
}
