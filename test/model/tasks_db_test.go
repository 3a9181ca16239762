package model

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
)

// taskDB is a database with outbox_tasks, which is emptied between walks.
type taskDB struct {
	ctx     context.Context
	pool    *sql.DB
	dialect outrider.Dialect
	outbox  *outrider.Outbox
	table   *rowstore.Store
	service *ops.Service
	runner  *ops.Runner
}

func openTaskDB(t *testing.T, dialect outrider.Dialect) *taskDB {
	t.Helper()
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	d := &taskDB{ctx: t.Context(), dialect: dialect}
	var dsn string
	var err error
	if dialect == outrider.Postgres {
		dsn = testdb.Postgres(t)
		d.pool, err = sql.Open("pgx", dsn)
	} else {
		dsn = testdb.MySQL(t)
		d.pool, err = mystore.OpenDB(dsn)
	}
	check(err)
	t.Cleanup(func() { _ = d.pool.Close() })
	for _, set := range []migrate.Set{migrate.Tasks, migrate.Ops} {
		_, err = migrate.Up(d.ctx, d.pool, migrate.Options{Dialect: dialect, Set: set})
		check(err)
	}
	if dialect == outrider.Postgres {
		d.table, err = pgstore.OpenTable(d.ctx, pgstore.Config{DSN: dsn}, rowstore.OutboxTasks)
		check(err)
	} else {
		table, err := mystore.OpenTable(d.ctx, mystore.Config{DSN: dsn}, rowstore.OutboxTasks)
		check(err)
		d.table = table.Store
	}
	t.Cleanup(func() { _ = d.table.Close() })
	d.outbox, err = outrider.New(outrider.Config{Dialect: dialect})
	check(err)
	d.service, err = ops.NewService(ops.ServiceConfig{Store: d.table, DB: d.pool, Dialect: dialect, Table: "outbox_tasks", Tasks: true, Logger: slog.New(slog.DiscardHandler)})
	check(err)
	d.runner, err = ops.NewRunner(d.service, ops.RunnerConfig{})
	check(err)
	return d
}

func (d *taskDB) exec(statements ...string) error {
	for _, statement := range statements {
		if _, err := d.pool.ExecContext(d.ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

func (d *taskDB) empty() error {
	err := d.exec(`delete from outbox_tasks`, `delete from outbox_task_rates`, `delete from outbox_task_schedules`, `delete from outbox_operation_scopes`)
	if err == nil && d.dialect == outrider.Postgres {
		err = d.exec(`vacuum outbox_tasks`)
	}
	return err
}

// advance makes time pass, by moving the stored times of the tasks into the past.
func (d *taskDB) advance(by time.Duration) error {
	amount := fmt.Sprint(by.Microseconds())
	interval := `interval ` + amount + ` microsecond`
	if d.dialect == outrider.Postgres {
		amount = `interval '` + amount + ` microseconds'`
		interval = amount
	}
	return d.exec(strings.ReplaceAll(`update outbox_tasks set available_at = available_at - X, reached_at = reached_at - X,
		claimed_at = claimed_at - X, done_at = done_at - X, created_at = created_at - `+interval, "X", amount))
}

// advanceRates does the same for the limits. by can be negative.
func (d *taskDB) advanceRates(by time.Duration) error {
	return d.exec(fmt.Sprintf(`update outbox_task_rates set next_at = next_at - (%d) where next_at > 0`, by.Microseconds()))
}

// costUsedUntil returns the zero time if the cost has no stored time.
func (d *taskDB) costUsedUntil() (until time.Time, _ error) {
	err := d.query(`select next_at from outbox_task_rates where source like 'costs of %' and next_at > 0`, func(r *sql.Rows) error {
		var micros int64
		err := r.Scan(&micros)
		until = time.UnixMicro(micros)
		return err
	})
	return until, err
}

// ageClaim moves the time of one claim into the past.
func (d *taskDB) ageClaim(row string, by time.Duration) error {
	amount := fmt.Sprint(by.Microseconds())
	if d.dialect == outrider.Postgres {
		amount = `interval '` + amount + ` microseconds'`
	}
	return d.exec(`update outbox_tasks set claimed_at = claimed_at - ` + amount + ` where id = ` + row)
}

// storedTask is what the table records about a task.
type storedTask struct {
	id, status string
	attempts   int
}

// read returns all tasks by row ID.
func (d *taskDB) read() (map[string]storedTask, error) {
	id := `task_id`
	if d.dialect == outrider.MySQL {
		id = `bin_to_uuid(task_id)`
	}
	stored := map[string]storedTask{}
	return stored, d.query(`select id, `+id+`, status, attempts from outbox_tasks`, func(r *sql.Rows) error {
		var row string
		var t storedTask
		err := r.Scan(&row, &t.id, &t.status, &t.attempts)
		stored[row] = t
		return err
	})
}

func (d *taskDB) query(query string, scan func(*sql.Rows) error) error {
	rows, err := d.pool.QueryContext(d.ctx, query)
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
