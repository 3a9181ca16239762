package service_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/outridertest"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func connect(t *testing.T, driver, dsn string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// completeIn returns a handler that completes its task in a transaction of db, and sends the result.
func completeIn(db *sql.DB, results chan<- error) task.Handler {
	return func(ctx context.Context, _ *store.Task) (err error) {
		defer func() { results <- err }()
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := task.Complete(ctx, tx); err != nil {
			return task.Reject(err)
		}
		return tx.Commit()
	}
}

// The application's connections find another outbox_tasks by default.
func TestSeparateSchemaInTheApplicationsTransaction(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL, "mariadb": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, dialect := service.Config{Database: create(t), Destinations: anyDestination}, outrider.MySQL
			var app *sql.DB
			if name == "postgres" {
				app, c.Schema, dialect = connect(t, "pgx", c.Database), `It's "own"?`, outrider.Postgres
			} else {
				app = connect(t, "mysql", testdb.MySQLDriverDSN(t, create(t)))
			}
			_, err := migrate.Up(t.Context(), app, migrate.Options{Dialect: dialect, Set: migrate.Tasks})
			check(t, err)
			results := make(chan error, 2)
			c.Tasks = map[string]task.Type{"Mail": {Do: completeIn(app, results)}}
			svc := open(t, c)
			enqueued := outridertest.Watch(t, svc.Outbox(), app)
			check(t, svc.Outbox().Add(t.Context(), outrider.WithoutTransaction(app), newEvent("Placed")))
			_, err = svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(app), outrider.Task{Type: "Mail"}, outrider.Task{Type: "Mail"})
			check(t, err)

			// RunTask and the worker must have the same result.
			if got := enqueued.RunTask(c.Tasks["Mail"].Do, enqueued.Tasks()[0]); got.State != outridertest.Completed {
				t.Errorf("RunTask: %+v", got)
			}
			check(t, receive(t, results))
			run(t, svc)
			check(t, receive(t, results))
			var done, other int
			check(t, app.QueryRow("select count(*), (select count(*) from outbox_tasks) from "+svc.Outbox().TaskTable()+" where status = 'DONE'").Scan(&done, &other))
			if done != 2 || other != 0 {
				t.Errorf("%d tasks are done and the other table has %d, want 2 and 0", done, other)
			}
		})
	}
}

func TestCompleteAdoptedTaskFromAnotherDatabase(t *testing.T) {
	t.Parallel()
	for _, delivered := range []string{"mark", "delete"} {
		t.Run(delivered, func(t *testing.T) {
			t.Parallel()
			dsn, results := testdb.MySQL(t), make(chan error, 1)
			own, app := connect(t, "mysql", testdb.MySQLDriverDSN(t, dsn)), connect(t, "mysql", testdb.MySQLDriverDSN(t, testdb.MySQL(t)))
			_, err := own.Exec(`create table jobs (id bigint primary key, payload text, status varchar(20), claimed_at datetime(6), attempts int not null)
				select 1 as id, '{}' as payload, 'PENDING' as status, 0 as attempts`)
			check(t, err)
			run(t, open(t, service.Config{
				Database: dsn, Tasks: map[string]task.Type{service.AnyTask: {Do: completeIn(app, results)}},
				Table: &rowstore.Table{Name: "jobs", Payload: "payload", ClaimedAt: "claimed_at", Zone: "UTC", Attempts: "attempts", Delivered: delivered,
					Status: &rowstore.Status{Publishing: "RUNNING", Failed: "FAILED"}},
			}))
			check(t, receive(t, results))
		})
	}
}
