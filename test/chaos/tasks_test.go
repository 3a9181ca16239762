//go:build linux

package chaos_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/idle"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

const (
	envWorker  = "OUTRIDER_CHAOS_WORKER"
	groupLimit = 3
	taskGroups = 8
)

type workerSpec struct{ DSN string }

func (s workerSpec) open(ctx context.Context) (*rowstore.Store, *sql.DB, error) {
	table := rowstore.OutboxTasks
	table.StuckAfter = 2 * time.Second
	if strings.HasPrefix(s.DSN, "postgres") {
		st, err := pgstore.OpenTable(ctx, pgstore.Config{DSN: s.DSN}, table)
		if err != nil {
			return nil, nil, err
		}
		db, err := sql.Open("pgx", s.DSN)
		return st, db, err
	}
	st, err := mystore.OpenTable(ctx, mystore.Config{DSN: s.DSN}, table)
	if err != nil {
		return nil, nil, err
	}
	db, err := mystore.OpenDB(s.DSN)
	return st.Store, db, err
}

// runWorker runs tasks until its input is closed. Each task stores one effect, with the number of
// tasks of its group that were running.
func runWorker(s workerSpec) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() { _, _ = io.Copy(io.Discard, os.Stdin); stop() }()
	table, db, err := s.open(ctx)
	if err != nil {
		return err
	}
	db.SetMaxOpenConns(8)
	db.SetMaxIdleConns(8)
	tasks, err := table.Tasks(ctx, "tasks", 100*time.Millisecond)
	if err != nil {
		return err
	}
	do := func(ctx context.Context, t *store.Task) error {
		var running int
		if err := db.QueryRowContext(ctx, `select count(*) from outbox_tasks where status = 'RUNNING' and group_key = '`+t.Group+`'`).Scan(&running); err != nil {
			return err
		}
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, fmt.Sprintf(`insert into effects values (%s, '%s', %d)`, t.Row, t.Group, running)); err != nil {
			return err
		}
		if err := task.Complete(ctx, tx); err != nil {
			return err
		}
		return tx.Commit()
	}
	worker, err := task.New(task.Config{Tasks: tasks, Concurrency: 16, MaxAttempts: 1000, Poll: 50 * time.Millisecond, Types: map[string]task.Type{
		"Sync": {Do: do, GroupConcurrency: groupLimit},
		"Tick": {Do: do, Schedule: task.Schedule{Every: time.Second}},
	}})
	if err == nil {
		worker.Run(idle.With(ctx, idle.NewSilence(idle.MaxInterval)))
	}
	return err
}

// startWorker returns a function that kills the process and waits for it.
func startWorker(t *testing.T, dsn string) (kill func()) {
	t.Helper()
	spec, err := json.Marshal(workerSpec{faults.Distant(t, dsn)})
	noError(t, err)
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), envWorker+"="+string(spec)), t.Output()
	_, err = cmd.StdinPipe()
	noError(t, err)
	noError(t, cmd.Start())
	kill = func() { _ = cmd.Process.Kill(); _ = cmd.Wait() } // a second call fails, and does nothing
	t.Cleanup(kill)
	return kill
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestCrashTasks kills each of two workers in turn, while they run grouped tasks and a schedule.
func TestCrashTasks(t *testing.T) {
	if testing.Short() {
		t.Skip("kills processes for some seconds")
	}
	servers := map[string]func(testing.TB) string{"Postgres": testdb.Postgres, "MySQL": testdb.MySQL, "MariaDB": testdb.MariaDB}
	names := []string{"Postgres", "MySQL", "MariaDB"}
	if !isLong() {
		names = testkit.Variants(t, names...)
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			dialect := outrider.MySQL
			if name == "Postgres" {
				dialect = outrider.Postgres
			}
			crashWorkers(t, dialect, servers[name](t), size(plan{kills: 4, events: 200}, plan{kills: 40, events: 400}))
		})
	}
}

// crashWorkers adds p.events tasks before each kill.
func crashWorkers(t *testing.T, dialect outrider.Dialect, dsn string, p plan) {
	t.Helper()
	db, random := openDB(t, dialect, dsn), rand.New(rand.NewPCG(crashSeed(t), 53))
	_, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: dialect, Set: migrate.Tasks})
	noError(t, err)
	_, err = db.ExecContext(t.Context(), `create table effects (task bigint, group_key varchar(20), running int)`)
	noError(t, err)
	outbox, err := outrider.New(outrider.Config{Dialect: dialect})
	noError(t, err)
	number := func(query string) (n int) {
		noError(t, db.QueryRowContext(t.Context(), query).Scan(&n))
		return n
	}
	const ticks = `select count(*) from outbox_tasks where task_type = 'Tick'`
	const interrupted = `select count(*) from outbox_tasks where attempts > 1`

	// A kill can find its worker idle or still starting, so the rounds continue until one has interrupted a task.
	kills := [2]func(){startWorker(t, dsn), startWorker(t, dsn)}
	round := 0
	for ; round < p.kills || round < 10*p.kills && number(interrupted) == 0; round++ {
		await(t, patience, "an occurrence", func() bool { return number(ticks) > round })
		batch := make([]outrider.Task, p.events)
		for i := range batch {
			batch[i] = outrider.Task{Type: "Sync", Group: fmt.Sprint("g", random.IntN(taskGroups)), Priority: random.IntN(2)}
		}
		effects := number(`select count(*) from effects`) + 1 + random.IntN(p.events/2)
		_, err := outbox.AddTasks(t.Context(), db, batch...)
		noError(t, err)
		await(t, patience, "progress", func() bool { return number(`select count(*) from effects`) >= effects })
		kills[round%2]()
		kills[round%2] = startWorker(t, dsn)
	}
	for left := round * p.events; left > 0; { // a distant database needs minutes for the whole backlog
		left -= p.events
		await(t, patience, fmt.Sprint("all tasks but ", left), func() bool { return number(`select count(*) from outbox_tasks where status <> 'DONE'`) <= left })
	}
	kills[0]()
	kills[1]()

	for query, want := range map[string]int{
		`select count(*) from outbox_tasks where task_type = 'Sync' and status = 'DONE'`:                                    round * p.events,
		`select count(*) from outbox_tasks t where status = 'DONE' and id not in (select task from effects)`:                0,
		`select count(*) - count(distinct task) from effects`:                                                               0,
		`select max(running) from effects where group_key <> ''`:                                                            groupLimit,
		`select count(*) - count(distinct concat(headers, '')) from outbox_tasks where task_type = 'Tick'`:                  0,
		`select least(count(*), 1) from outbox_tasks where attempts > 1`:                                                    1,
		`select count(*) from outbox_tasks where task_type = 'Tick' and concat(headers, '') not like '%"scheduled-at":"2%'`: 0,
	} {
		if got := number(query); got != want {
			t.Errorf("got %d, want %d: %s", got, want, query)
		}
	}
	t.Logf("%d kills interrupted %d tasks; %d occurrences", round, number(interrupted), number(ticks))
}
