package restarts

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"net/url"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// database is the application's connection, which has no delay.
type database struct {
	*sql.DB
	t       *testing.T
	dialect string
	address *url.URL
	outbox  *outrider.Outbox
}

func newDatabase(t *testing.T, name string) *database {
	t.Helper()
	env, dialect := testdb.EnvPostgres, outrider.Postgres
	if name == "mysql" {
		env, dialect = testdb.EnvMySQL, outrider.MySQL
	}
	open := func(dsn string) *sql.DB {
		driver := "pgx"
		if dialect == outrider.MySQL {
			driver, dsn = "mysql", testdb.MySQLDriverDSN(t, dsn)
		}
		db, err := sql.Open(driver, dsn)
		check(t, err)
		return db
	}
	dsn := testdb.Reuse(t, env, "restarts", func(dsn string) {
		db := open(dsn)
		defer db.Close()
		for _, set := range []migrate.Set{migrate.Tasks, migrate.Ops} {
			_, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: dialect, Set: set})
			check(t, err)
		}
	})
	d := &database{DB: open(dsn), t: t, dialect: name}
	t.Cleanup(func() { d.Close() })
	var err error
	if dialect == outrider.MySQL {
		dsn = testdb.WithParams(dsn, "tls=false") // a proxy reads the requests
	}
	d.address, err = url.Parse(dsn)
	check(t, err)
	d.outbox, err = outrider.New(outrider.Config{Dialect: dialect})
	check(t, err)
	return d
}

func taskOf(taskType string, w work) outrider.Task {
	payload, _ := json.Marshal(w) // it has only strings, numbers and booleans
	return outrider.Task{ID: outrider.NewID(), Type: taskType, Unique: w.Key, Group: w.Group, Payload: payload}
}

// add returns the task's ID.
func (d *database) add(tx outrider.Execer, taskType string, w work) string {
	task := taskOf(taskType, w)
	_, err := d.outbox.AddTasks(d.t.Context(), outrider.WithoutTransaction(tx), task)
	check(d.t, err)
	return task.ID
}

// replace returns the ID of the replacement.
func (d *database) replace(tx outrider.Execer, taskType string, w work) string {
	task := taskOf(taskType, w)
	_, err := d.outbox.ReplaceTask(d.t.Context(), outrider.WithoutTransaction(tx), task)
	check(d.t, err)
	return task.ID
}

// row is a stored task.
type row struct {
	ID, Type, Status, ClaimedBy, Error string
	Attempts                           int
}

func (d *database) rows(where string) (found []row) {
	rows, err := d.QueryContext(d.t.Context(), `select task_id, task_type, status, coalesce(claimed_by, ''), coalesce(error, ''), attempts from outbox_tasks where `+where)
	check(d.t, err)
	defer rows.Close()
	for rows.Next() {
		var r row
		check(d.t, rows.Scan(&r.ID, &r.Type, &r.Status, &r.ClaimedBy, &r.Error, &r.Attempts))
		if id := r.ID; len(id) == 16 { // MySQL stores it as bytes
			r.ID = fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
		}
		found = append(found, r)
	}
	check(d.t, rows.Err())
	return found
}

// freeRates lets the hour between two metered tasks pass. A worker notices that when it starts.
func (d *database) freeRates() {
	_, err := d.ExecContext(d.t.Context(), `update outbox_task_rates set next_at = 0 where name = 'Metered'`)
	check(d.t, err)
}
