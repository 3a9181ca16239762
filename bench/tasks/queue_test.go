package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// queue is one side of a comparison.
type queue struct {
	name string
	db   *database
	// fill replaces the due tasks with n new ones, and enqueue adds one.
	fill    func(n int)
	enqueue func()
	// start runs workers that call handle for each task.
	start func(handle func()) (stop func())
	// unfinished counts the due tasks that are not recorded as complete.
	unfinished string
}

type database struct {
	*testing.B
	dialect outrider.Dialect
	// pool prepares and observes a measurement, without a delay.
	pool *sql.DB
	// dsn and application are for the workers and for enqueueing. They have the delay.
	dsn         string
	application *sql.DB

	concurrency int
	backlog     int // tasks of a drain
	handlerTime time.Duration
	types       int            // among which the tasks are spread evenly
	idleTypes   int            // that have a Go handler, but no tasks
	bulkTime    time.Duration  // of the type bulk, whose tasks a measurement does not count; 0: there is no such type
	groups      int            // of each type
	each        task.Type      // the limits of each type
	failsOnce   float64        // the part of the tasks whose first attempt fails
	worker      service.Worker // further settings for Go handlers
}

func newDatabase(b *testing.B, dialect outrider.Dialect) *database {
	create := testdb.Postgres
	if dialect == outrider.MySQL {
		create = testdb.MySQL
	}
	direct := create(b)
	d := &database{B: b, dialect: dialect, dsn: faults.Distant(b, direct), concurrency: 200, backlog: 30_000, types: 1}
	d.pool, d.application = d.open(direct), d.open(d.dsn)
	for _, set := range []migrate.Set{migrate.Stream, migrate.Tasks} {
		_, err := migrate.Up(b.Context(), d.pool, migrate.Options{Dialect: dialect, Set: set})
		d.check(err)
	}
	return d
}

func (d *database) open(dsn string) *sql.DB {
	driver := "pgx"
	if d.dialect == outrider.MySQL {
		driver, dsn = "mysql", testdb.MySQLDriverDSN(d, dsn)
	}
	pool, err := sql.Open(driver, dsn)
	d.check(err)
	d.Cleanup(func() { d.check(pool.Close()) })
	return pool
}

func (d *database) check(err error) {
	if d.Helper(); err != nil {
		d.Fatal(err)
	}
}

func (d *database) exec(statements ...string) {
	for _, statement := range statements {
		_, err := d.pool.ExecContext(d.Context(), statement)
		d.check(err)
	}
}

// series returns a FROM item with n rows, which its column i numbers.
func (d *database) series(n int) string {
	if d.dialect == outrider.Postgres {
		return fmt.Sprintf(`generate_series(1, %d) series (i)`, n)
	}
	return fmt.Sprintf(`(with recursive s (i) as (select 1 union all select i + 1 from s where i < 1000) select (b.i - 1) * 1000 + a.i as i from s a, s b limit %d) series`, n)
}

// typeName returns the name of one of the types that have tasks.
func typeName(i int) string {
	if i == 0 {
		return "job"
	}
	return fmt.Sprint("job", i)
}

// nativeQueue has the statements for outbox_tasks. It keeps the rows that exist when it is called.
func (d *database) nativeQueue(name string, start func(handle func()) (stop func())) queue {
	var kept int64
	d.check(d.pool.QueryRowContext(d.Context(), `select coalesce(max(id), 0) from outbox_tasks`).Scan(&kept))
	var enqueued int
	return queue{name: name, db: d, start: start,
		enqueue: func() {
			enqueued++
			_, err := d.application.ExecContext(d.Context(), `insert into outbox_tasks (task_type, payload) values ('`+typeName(enqueued%d.types)+`', '{"n": 1}')`)
			d.check(err)
		},
		unfinished: fmt.Sprintf(`select count(*) from outbox_tasks where status in ('PENDING', 'RUNNING') and id > %d`, kept),
		fill: func(n int) {
			if kept == 0 {
				d.exec(`truncate outbox_tasks`)
			}
			group := `''`
			if d.groups > 0 {
				group = fmt.Sprintf(`concat('g', mod(cast(floor(i / %d) as decimal), %d))`, d.types, d.groups)
			}
			d.exec(fmt.Sprintf(`insert into outbox_tasks (task_type, group_key, payload)
				select case i %% %[1]d when 0 then 'job' else concat('job', i %% %[1]d) end, %[2]s, '{"n": 1}' from %[3]s`, d.types, group, d.series(n)))
			d.analyze("outbox_tasks")
		}}
}

func (d *database) analyze(table string) {
	if d.dialect == outrider.Postgres {
		d.exec(`vacuum analyze `+table, `checkpoint`)
	} else {
		d.exec(`analyze table ` + table)
	}
}

func background(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() { cancel(); running.Wait() }
}

// holdFirstGroup throttles one task.
func (d *database) holdFirstGroup() {
	table, err := pgstore.OpenTable(d.Context(), pgstore.Config{DSN: d.dsn}, rowstore.OutboxTasks)
	d.check(err)
	tasks, err := table.Tasks(d.Context(), "tasks", time.Minute)
	d.check(err)
	first, _, err := onetype.Take(d.Context(), tasks, onetype.Params{Type: "job"})
	d.check(err)
	d.check(tasks.End(d.Context(), first[0], store.Outcome{State: store.Waiting, GroupHold: time.Hour}))
	d.check(table.Close())
}

// runService runs one instance with Go handlers.
func (d *database) runService(config service.Config) (stop func()) {
	config.Database, config.Worker.Concurrency, config.Logger = d.dsn, d.concurrency, slog.New(slog.DiscardHandler)
	svc, err := service.New(d.Context(), config)
	d.check(err)
	return background(d.Context(), func(ctx context.Context) {
		if err := svc.Run(ctx); err != nil {
			d.Error(err)
		}
	})
}

var errFirstAttempt = errors.New("the first attempt fails")

// fails reports whether the first attempt of a row fails.
func (d *database) fails(id int64) bool { return float64(id%97) < d.failsOnce*97 }

func (d *database) goHandlers(name string) queue {
	return d.nativeQueue(name, func(handle func()) func() {
		each, types := d.each, map[string]task.Type{}
		each.Do = func(_ context.Context, t *store.Task) error {
			if id, _ := strconv.ParseInt(t.Row, 10, 64); t.Attempts == 1 && d.fails(id) {
				return errFirstAttempt
			}
			handle()
			return nil
		}
		for i := range d.types {
			types[typeName(i)] = each
		}
		if d.bulkTime > 0 {
			types["bulk"] = task.Type{Do: func(context.Context, *store.Task) error { time.Sleep(d.bulkTime); return nil }}
		}
		for i := range d.idleTypes {
			types[fmt.Sprint("idle", i)] = types["job"]
		}
		return d.runService(service.Config{Worker: d.worker, Tasks: types})
	})
}

// run starts the outrider command with one source and more configuration.
func (d *database) run(more string) (stop func()) {
	file := filepath.Join(d.TempDir(), "outrider.yaml")
	d.check(os.WriteFile(file, fmt.Appendf(nil, "listen: \"off\"\nsources: [{name: shop, postgres: {dsn: %q}}]\n%s\n", d.dsn, more), 0o600))
	cmd := exec.CommandContext(d.Context(), os.Getenv("OUTRIDER_BIN"), "run", "-c", file)
	d.check(cmd.Start())
	return func() {
		d.check(cmd.Process.Signal(os.Interrupt))
		d.check(cmd.Wait())
	}
}

func (d *database) runHTTPWorker(handle func()) (stop func()) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			handle()
		}
	}))
	stopWorker := d.run(fmt.Sprintf("workers: [{name: tasks, url: %q, concurrency: %d, types: [job], http: {allow: [127.0.0.1/32], secrets: [whsec_%s]}}]",
		server.URL, d.concurrency, strings.Repeat("a", 32)))
	return func() { stopWorker(); server.Close() }
}

func (d *database) httpWorker() queue {
	return d.nativeQueue("http", d.runHTTPWorker)
}

// plainSQL claims and completes full batches on MySQL in two connections, without a worker.
func (d *database) plainSQL() queue {
	return d.nativeQueue("sql", func(handle func()) func() {
		return background(d.Context(), func(ctx context.Context) {
			var loops sync.WaitGroup
			for range 2 {
				loops.Go(func() {
					for ctx.Err() == nil {
						if err := d.runBatch(ctx, handle); err != nil && ctx.Err() == nil {
							d.Error(err)
						}
					}
				})
			}
			loops.Wait()
		})
	})
}

func (d *database) runBatch(ctx context.Context, handle func()) error {
	tx, err := d.application.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // it has no effect after the commit
	rows, err := tx.QueryContext(ctx, fmt.Sprintf(`select id, payload from outbox_tasks force index (outbox_tasks_next_idx)
		where status = 'PENDING' and task_type = 'job' and available_at is null order by id limit %d for update skip locked`, d.concurrency/2))
	if err != nil {
		return err
	}
	defer rows.Close() //nolint:errcheck // Err reports any failure
	var ids []string
	for rows.Next() {
		var id, payload string
		if err := rows.Scan(&id, &payload); err != nil {
			return err
		}
		ids = append(ids, id)
	}
	if len(ids) == 0 || rows.Err() != nil {
		return rows.Err()
	}
	const update, now = `update outbox_tasks force index (primary) set `, `unix_timestamp(now(6)) * 1000000`
	where := ` where id in (` + strings.Join(ids, ",") + `)`
	if _, err := tx.ExecContext(ctx, update+`status = 'RUNNING', attempts = 1, claimed_by = 'me', claimed_at = `+now+where); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	for range ids {
		handle()
	}
	_, err = d.application.ExecContext(ctx, update+`status = 'DONE', done_at = `+now+where+` and claimed_by = 'me'`)
	return err
}
