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
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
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

	workerConcurrency, workerPrefetch = 16, 16
	pacedRate                         = 200 // per second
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
// tasks of its group that were running, the number of the worker's handlers, and the time of its start.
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
	var handlers atomic.Int64
	do := func(ctx context.Context, t *store.Task) error {
		started, concurrent := time.Now(), handlers.Add(1)
		defer handlers.Add(-1)
		if t.Type == "Bulk" {
			ctxtime.Sleep(ctx, 80*time.Millisecond)
		}
		var running int
		if err := db.QueryRowContext(ctx, `select count(*) from outbox_tasks where status = 'RUNNING' and group_key = '`+t.Group+`'`).Scan(&running); err != nil {
			return err
		}
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		effect := fmt.Sprintf(`insert into effects values (%s, '%s', %d, %d, %d)`, t.Row, t.Group, running, concurrent, started.UnixMicro())
		if _, err := tx.ExecContext(ctx, effect); err != nil {
			return err
		}
		if err := task.Complete(ctx, tx); err != nil {
			return err
		}
		return tx.Commit()
	}
	worker, err := task.New(task.Config{Tasks: tasks, Concurrency: workerConcurrency, Prefetch: workerPrefetch, MaxAttempts: 1000, Poll: 50 * time.Millisecond,
		Types: map[string]task.Type{
			"Sync":  {Do: do, GroupConcurrency: groupLimit},
			"Bulk":  {Do: do},
			"Paced": {Do: do, GroupConcurrency: groupLimit, SharedRate: pacedRate},
			"Tick":  {Do: do, Schedule: task.Schedule{Every: time.Second}},
		}})
	if err == nil {
		worker.Run(idle.With(ctx, idle.NewSilence(idle.MaxInterval)))
	}
	return err
}

// workerProcess is one life of a worker.
type workerProcess struct {
	kill   func() // also waits for it
	claims string // the query that counts its claims
}

func startWorker(t *testing.T, dsn string) workerProcess {
	t.Helper()
	spec, err := json.Marshal(workerSpec{faults.Distant(t, dsn)})
	noError(t, err)
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), envWorker+"="+string(spec)), t.Output()
	_, err = cmd.StdinPipe()
	noError(t, err)
	noError(t, cmd.Start())
	kill := func() { _ = cmd.Process.Kill(); _ = cmd.Wait() } // a second call fails, and does nothing
	t.Cleanup(kill)
	return workerProcess{kill, fmt.Sprintf(`select count(*) from outbox_tasks where status = 'RUNNING' and worker like '%%-%d'`, cmd.Process.Pid)}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestCrashTasks kills each of two workers in turn, while they run a schedule and a backlog of grouped, prefetched or rate-limited tasks.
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
	_, err = db.ExecContext(t.Context(), `create table effects (task bigint, group_key varchar(20), running int, handlers int, started bigint)`)
	noError(t, err)
	outbox, err := outrider.New(outrider.Config{Dialect: dialect})
	noError(t, err)
	number := func(query string) (n int) {
		noError(t, db.QueryRowContext(t.Context(), query).Scan(&n))
		return n
	}
	const ticks = `select count(*) from outbox_tasks where task_type = 'Tick'`
	const interrupted = `select count(*) from outbox_tasks where attempts > 1`

	// A kill can find its worker idle or still starting, so the rounds continue until one has interrupted prefetched tasks.
	workers := [2]workerProcess{startWorker(t, dsn), startWorker(t, dsn)}
	round, mostClaims := 0, 0
	for ; round < p.kills || round < 10*p.kills && mostClaims <= workerConcurrency; round++ {
		await(t, patience, "an occurrence", func() bool { return number(ticks) > round })
		victim, taskType := workers[round%2], []string{"Sync", "Bulk", "Paced"}[round%3]
		batch := make([]outrider.Task, p.events)
		for i := range batch {
			if batch[i] = (outrider.Task{Type: taskType, Priority: random.IntN(2)}); taskType != "Bulk" {
				batch[i].Group = fmt.Sprint(taskType, random.IntN(taskGroups))
			}
		}
		effects := number(`select count(*) from effects`) + 1 + random.IntN(p.events/2)
		_, err := outbox.AddTasks(t.Context(), outrider.WithoutTransaction(db), batch...)
		noError(t, err)
		await(t, patience, "progress", func() bool {
			if taskType == "Bulk" {
				return number(victim.claims) > workerConcurrency || number(`select count(*) from outbox_tasks where task_type = 'Bulk' and status = 'PENDING'`) == 0
			}
			return number(`select count(*) from effects`) >= effects
		})
		victim.kill()
		mostClaims = max(mostClaims, number(victim.claims))
		workers[round%2] = startWorker(t, dsn)
	}
	if mostClaims <= workerConcurrency || mostClaims > workerConcurrency+workerPrefetch {
		t.Errorf("a kill has used the attempts of up to %d tasks, want more than concurrency, and at most prefetch more", mostClaims)
	}
	for left := round * p.events; left > 0; { // a distant database needs minutes for the whole backlog
		left -= p.events
		await(t, patience, fmt.Sprint("all tasks but ", left), func() bool { return number(`select count(*) from outbox_tasks where status <> 'DONE'`) <= left })
	}
	workers[0].kill()
	workers[1].kill()

	for query, want := range map[string]int{
		`select count(*) from outbox_tasks where task_type <> 'Tick' and status = 'DONE'`:                                   round * p.events,
		`select count(*) from outbox_tasks t where status = 'DONE' and id not in (select task from effects)`:                0,
		`select count(*) - count(distinct task) from effects`:                                                               0,
		`select max(running) from effects where group_key <> ''`:                                                            groupLimit,
		`select count(*) - count(distinct concat(headers, '')) from outbox_tasks where task_type = 'Tick'`:                  0,
		`select max(handlers) from effects`:                                                                                 workerConcurrency,
		`select least(count(*), 1) from outbox_tasks where attempts > 1`:                                                    1,
		`select count(*) from outbox_tasks where task_type = 'Tick' and concat(headers, '') not like '%"scheduled-at":"2%'`: 0,
	} {
		if got := number(query); got != want {
			t.Errorf("got %d, want %d: %s", got, want, query)
		}
	}
	checkPacedStarts(t, db)
	t.Logf("%d kills interrupted %d tasks, at most %d at once; %d occurrences", round, number(interrupted), mostClaims, number(ticks))
}

// checkPacedStarts checks the rate in every period. A busy machine can delay the start of each task that has a slot.
func checkPacedStarts(t *testing.T, db *sql.DB) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), `select started from effects where group_key like 'Paced%' order by started`)
	noError(t, err)
	defer rows.Close()
	const interval, delayed = 1_000_000 / pacedRate, 2 * workerConcurrency
	var next int64 // when the rate would allow a further start
	for rows.Next() {
		var started int64
		noError(t, rows.Scan(&started))
		if excess := (next - started) / interval; excess > delayed {
			t.Fatalf("%d tasks more have started than the rate allows", excess)
		}
		next = max(next, started) + interval
	}
	noError(t, rows.Err())
}
