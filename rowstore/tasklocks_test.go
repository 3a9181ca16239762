package rowstore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func (db *database) lockTasks(t *testing.T, last int) *sql.Tx {
	t.Helper()
	tx, err := db.BeginTx(t.Context(), nil)
	for id := 1; id <= last && err == nil; id++ {
		_, err = tx.Exec(fmt.Sprint(`update outbox_tasks set error = 'locked' where id = `, id))
	}
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

func TestLockedOutcomesShareOneConnection(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, p *proxiedTasks) {
		p.insert(t, "outbox_tasks", 60, `'', null`)
		q := p.tasks(t, rowstore.OutboxTasks, time.Hour)
		tasks := takeBatch(t, q, 40)
		tx := p.lockTasks(t, 40)
		results, wait := endAll(t, q, tasks)
		for range 20 {
			if err := q.End(t.Context(), take(t, q), store.Outcome{State: store.Published, Attempts: 1}); err != nil {
				t.Fatal(err)
			}
			waiting := `select count(*) from pg_stat_activity where datname = current_database() and wait_event in ('transactionid', 'tuple')`
			if p.dialect == outrider.MySQL {
				waiting = `select count(*) from performance_schema.data_locks where object_schema = database() and lock_status = 'WAITING'`
			}
			if n := p.text(t, waiting); n != "0" && n != "1" {
				t.Fatalf("%s connections wait for a row", n)
			}
		}
		_, err := tx.Exec(`update outbox_tasks set claimed_by = 'another' where id = 1`)
		err = errors.Join(err, tx.Commit())
		if wait(); err != nil || !errors.Is(results[0], store.ErrFenced) || errors.Join(results[1:]...) != nil {
			t.Error(results, err)
		}
		p.expectColumn(t, `select count(*) from outbox_tasks where status = 'DONE' and attempts = 1`, "59")
	})
}

func TestWorkerDoesNotRecoverATaskWhoseOutcomeItHas(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, testkit.Variants(t, serverKinds...), func(t *testing.T, p *proxiedTasks) {
		for _, table := range []rowstore.Table{rowstore.OutboxTasks, jobTable(), jobTable(func(m *rowstore.Table) { m.ClaimOrder = []string{"priority"} })} {
			p.exec(t, `delete from `+table.Name)
			p.insert(t, table.Name, 3, `'', null`)
			q := p.tasks(t, table, time.Hour)
			tasks := takeBatch(t, q, 3)
			p.exec(t, `update `+table.Name+` set claimed_at = '20200101'`)
			done := store.Outcome{State: store.Published, Attempts: 1}
			batch := onetype.Params{Size: 3, Outcomes: []*store.TaskOutcome{{Task: tasks[0], Outcome: done}}, Unrecorded: func() []*store.Task { return tasks[1:2] }}
			recovered, _, err := takeOne(t.Context(), q, batch)
			if err != nil || recovered == nil || recovered.Row != tasks[2].Row || !batch.Outcomes[0].Recorded {
				t.Fatalf("%s: recovered %+v: %v", table.Name, recovered, err)
			}
			if err := q.End(t.Context(), tasks[1], done); err != nil {
				t.Error(err)
			}
			p.expectColumn(t, `select count(*) from `+table.Name+` where status = 'DONE' and attempts = 1`, "2")
		}
	})
}

func TestForeignKeyDoesNotDelayATask(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres"}, func(t *testing.T, p *proxiedTasks) {
		p.exec(t, `create table job_logs (job int references jobs)`)
		p.insert(t, "jobs", 1, `'', null`)
		q := p.tasks(t, jobTable(), time.Hour)
		running, tx := take(t, q), p.lockTasks(t, 0)
		defer tx.Rollback()
		if _, err := tx.Exec(`insert into job_logs select id from jobs`); err != nil {
			t.Fatal(err)
		}
		if until, err := q.Renew(t.Context(), running); err != nil || until.IsZero() {
			t.Fatalf("renewed until %v: %v", until, err)
		}
		if err := q.End(t.Context(), running, store.Outcome{State: store.Published, Attempts: 1}); err != nil {
			t.Error(err)
		}
	})
}

// keepLocking runs short transactions that queue for the lock of one task, until stop is called.
func (db *database) keepLocking(t *testing.T, row string) (stop func()) {
	t.Helper()
	var stopped atomic.Bool
	var started, running sync.WaitGroup
	lock := func() {
		tx, err := db.BeginTx(t.Context(), nil)
		if err == nil {
			_, err = tx.Exec(`select 1 from outbox_tasks where id = ` + row + ` for update`)
			_, sleepErr := tx.Exec(db.byDialect(`select pg_sleep(0.03)`, `do sleep(0.03)`, ``))
			err = errors.Join(err, sleepErr, tx.Commit())
		}
		if err != nil {
			t.Error(err)
		}
	}
	for range 4 {
		started.Add(1)
		running.Go(func() {
			lock()
			started.Done()
			for !stopped.Load() {
				lock()
			}
		})
	}
	started.Wait()
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}

func TestTaskGetsItsTurnAmongShortLocks(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, testkit.Form([]string{"MySQL"}, serverKinds), func(t *testing.T, p *proxiedTasks) {
		p.insert(t, "outbox_tasks", 41, `'', null`)
		q := p.tasks(t, rowstore.OutboxTasks, time.Hour)
		tasks, done := takeBatch(t, q, 41), store.Outcome{State: store.Published, Attempts: 1}
		tx, busy := p.lockTasks(t, 40), tasks[40]
		results, wait := endAll(t, q, tasks[1:40])
		testkit.Until(t, "an error that names the lock", func() bool {
			brief, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			err := q.End(brief, tasks[0], done)
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("the outcome of a locked row: %v", err)
			}
			return strings.Contains(err.Error(), "locked")
		})
		stop := p.keepLocking(t, busy.Row)
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		began := time.Now()
		var until time.Time
		var err error
		for until.IsZero() && err == nil {
			until, err = q.Renew(ctx, busy)
		}
		err = errors.Join(err, q.End(ctx, busy, done))
		t.Log("renewed and recorded after", time.Since(began))
		stop()
		err = errors.Join(err, tx.Commit())
		wait()
		noError(t, errors.Join(append(results, err)...))
		p.expectColumn(t, `select count(*) from outbox_tasks where status = 'DONE' and attempts = 1`, "40")
	})
}
