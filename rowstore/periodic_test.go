package rowstore_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// idleSource is a kind of source whose rows are all finished, failed or scheduled.
type idleSource struct {
	sets  []migrate.Set   // of Outrider's own tables
	table *rowstore.Table // nil for outbox_events
	uuid  bool
	index string // the advised index of an adopted table
}

func adoptedJobs(t rowstore.Table) *rowstore.Table {
	t.Name, t.Type, t.CreatedAt, t.Attempts, t.ClaimedAt, t.Unit = "jobs", "kind", "created_at", "attempts", "locked_at", "us"
	t.Status, t.Order = &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED"}, []string{"id"}
	return &t
}

var idleSources = map[string]idleSource{
	"outbox_events": {sets: []migrate.Set{migrate.Stream}},
	"MySQL stream":  {sets: []migrate.Set{migrate.Stream, migrate.Positions}},
	"outbox_tasks":  {sets: []migrate.Set{migrate.Tasks}, table: &rowstore.OutboxTasks},
	"events":        {table: adoptedJobs(rowstore.Table{AvailableAt: "run_at"}), index: "run_at"},
	"UUID events":   {table: adoptedJobs(rowstore.Table{AvailableAt: "run_at"}), index: "run_at", uuid: true},
	"jobs":          {table: adoptedJobs(rowstore.Table{Workers: true, NextAttempt: "run_at"}), index: "run_at"},
	"UUID jobs":     {table: adoptedJobs(rowstore.Table{Workers: true, NextAttempt: "run_at"}), index: "run_at", uuid: true},
	"sorted jobs":   {table: adoptedJobs(rowstore.Table{Workers: true, NextAttempt: "run_at", ClaimOrder: []string{"attempts"}}), index: "run_at"},
	"delayed jobs":  {table: adoptedJobs(rowstore.Table{Workers: true, AvailableAt: "run_at"}), index: "locked_at, run_at"},
}

// idleTable is an idleSource in a database of its own.
type idleTable struct {
	idleSource
	*database
}

func (s idleSource) create(t *testing.T, kind string) idleTable {
	t.Helper()
	x := idleTable{idleSource: s}
	if env := map[string]string{"Postgres": testdb.EnvPostgres, "MySQL": testdb.EnvMySQL, "MariaDB": testdb.EnvMariaDB}[kind]; env != "" {
		x.database = connectTo(t, env, testdb.New(t, env))
	} else {
		x.database = onSQLite(t)
	}
	for _, set := range s.sets {
		_, err := migrate.Up(t.Context(), x.DB, migrate.Options{Dialect: x.dialect, Set: set})
		noError(t, err)
	}
	if s.sets != nil {
		return x
	}
	id, instant := map[bool]string{false: "integer", true: "text not null default (hex(randomblob(16)))"}, "bigint"
	switch x.dialect {
	case outrider.Postgres:
		id, instant = map[bool]string{false: "bigserial", true: "uuid default gen_random_uuid()"}, "timestamptz"
	case outrider.MySQL:
		id = map[bool]string{false: "bigint auto_increment", true: "char(36) default (uuid())"}
	}
	migrated(t, x.database).exec(t, fmt.Sprintf(`create table jobs (id %s primary key, kind varchar(20), status varchar(20) not null default 'PENDING',
		attempts int not null default 0, created_at %s, run_at %[2]s, locked_at %[2]s)`, id[s.uuid], instant))
	x.exec(t, `create index jobs_by_status on jobs (status, id)`) // must not be preferred
	x.exec(t, `create index jobs_due on jobs (status, `+s.index+`, id)`)
	return x
}

func (s idleSource) hasTasks() bool {
	return s.table != nil && (s.table.Workers || s.table.Set() == "tasks")
}

// inDays returns the expression for a due time.
func (x idleTable) inDays(days int) string {
	if x.dialect == outrider.Postgres {
		return fmt.Sprintf(`now() + interval '%d days'`, days)
	}
	return strconv.FormatInt(time.Now().AddDate(0, 0, days).UnixMicro(), 10)
}

// insert adds n rows of a type. The rows of outbox_events are always pending.
func (x idleTable) insert(t *testing.T, n int, kind, status, due string) {
	t.Helper()
	into, values := `jobs (kind, run_at, status)`, `'`+status+`'`
	if x.table == nil {
		into, values = `outbox_events (event_type, available_at, aggregate_type, aggregate_id, event_key)`, `'a', 'a', ''`
	} else if x.sets != nil {
		into = `outbox_tasks (task_type, available_at, status)`
	}
	x.exec(t, fmt.Sprintf(`insert into %s with recursive c (i) as (select 1 union all select i + 1 from c where i < 500)
		select '%s', %s, %s from c, c d limit %d`, into, kind, due, values, n))
}

// grow adds n scheduled, n finished and n failed rows.
func (x idleTable) grow(t *testing.T, n int) {
	t.Helper()
	x.insert(t, n, "mail", "PENDING", x.inDays(7))
	if x.hasTasks() {
		x.insert(t, n, "mail", "DONE", x.inDays(-1))
		x.insert(t, n, "mail", "FAILED", x.inDays(-1))
	} else {
		x.insert(t, 2*n, "mail", "PENDING", `null`)
		x.run(t, func(p idleProcess) {
			left := 2 * n
			testkit.Until(t, "the events are settled", func() bool {
				c := p.claim(store.Fresh)
				for ; c != nil && (len(c.Records) > 0 || c.More); c = p.claim(store.Fresh) {
					left -= p.settle(c)
				}
				return left == 0
			})
		})
	}
	if x.dialect == outrider.Postgres {
		x.exec(t, `vacuum analyze`)
	}
}

// rowsRead returns the number of rows and index entries that the server has read in the database.
// PostgreSQL counts the sessions that have ended, and MySQL those that are open.
func (x idleTable) rowsRead(t *testing.T) int {
	t.Helper()
	x.SetMaxIdleConns(0)
	query := `select sum(sum_rows_examined) from performance_schema.events_statements_summary_by_thread_by_event_name
		join performance_schema.threads using (thread_id) where processlist_db = database()`
	if x.dialect == outrider.Postgres {
		x.until(t, "the sessions have reported their reads", `select count(*) = 1 from pg_stat_activity where datname = current_database() and backend_type = 'client backend'`)
		query = `select (select sum(seq_tup_read) from pg_stat_user_tables) + (select sum(idx_tup_read) from pg_stat_user_indexes)`
	}
	n, err := strconv.Atoi(x.text(t, query))
	noError(t, err)
	return n
}

// idleProcess has what a relay or a worker uses.
type idleProcess struct {
	t       *testing.T
	store   store.Store
	watcher store.Watcher
	tasks   *rowstore.Tasks // nil for a relay
	session store.Session
	lease   store.Lease
}

func (x idleTable) run(t *testing.T, f func(idleProcess)) {
	t.Helper()
	p, ctx := idleProcess{t: t}, t.Context()
	var err error
	switch {
	case x.table != nil:
		p.store, err = x.openTable(x.answered(t, *x.table))
	case x.dialect == outrider.Postgres:
		p.store, err = pgstore.Open(ctx, pgstore.Config{DSN: x.dsn})
	case len(x.sets) > 1:
		p.store, err = mystore.OpenStream(ctx, mystore.Config{DSN: x.dsn})
	default:
		p.store, err = mystore.Open(ctx, mystore.Config{DSN: x.dsn})
	}
	noError(t, err)
	defer p.store.Close()
	if x.hasTasks() {
		table, _ := p.store.(interface {
			Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
		})
		p.tasks, err = table.Tasks(ctx, "main", time.Minute)
		noError(t, err)
		p.watcher = p.tasks
		f(p)
		return
	}
	p.session, err = p.store.Join(ctx, store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Minute, Destinations: []store.Destination{{Name: "main"}}})
	noError(t, err)
	defer func() { noError(t, p.session.Leave(ctx)) }()
	leases, err := p.session.Acquire(ctx, store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	noError(t, err)
	p.lease = leases[0]
	p.watcher, _ = p.store.(store.Watcher)
	f(p)
}

func (p idleProcess) claim(kind store.Kind) *store.Claim {
	c, err := p.session.Claim(p.t.Context(), store.ClaimParams{Lease: p.lease, Kind: kind, MaxRecords: 2000, MaxBytes: 1 << 24})
	noError(p.t, err)
	return c
}

// settle fails half of a claim's events and publishes the others. It returns their number.
func (p idleProcess) settle(c *store.Claim) int {
	if c.Driver == nil {
		return 0
	}
	outcomes := make([]store.Outcome, len(c.Records))
	for i := range outcomes {
		outcomes[i] = store.Outcome{State: []store.State{store.Published, store.Failed}[i%2], Attempts: 1, Free: true}
	}
	noError(p.t, p.session.Commit(p.t.Context(), store.CommitParams{Lease: p.lease, Start: []*store.Claim{c}}))
	noError(p.t, p.session.Commit(p.t.Context(), store.CommitParams{Lease: p.lease, Settle: []store.Settlement{{Claim: c, Outcomes: outcomes}}}))
	return len(outcomes)
}

func (p idleProcess) poll() {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Second)
	defer cancel()
	_ = p.watcher.Watch(ctx, cancel) // until the signal of the first poll
	if p.tasks == nil {
		p.claim(store.Fresh)
		p.claim(store.Due)
		return
	}
	take(p.t, p.tasks)
	take(p.t, p.tasks, "mail")
	if due := p.tasks.Forecast(p.t.Context(), claimsOf("", "mail"), 10*time.Second); len(due) != 2 {
		p.t.Errorf("the forecast is %v", due)
	}
	_, err := p.tasks.Warnings(p.t.Context())
	noError(p.t, err)
}

func (p idleProcess) status() store.DestinationStatus {
	status, err := p.store.(store.Inspector).Status(p.t.Context())
	noError(p.t, err)
	return status.Destinations[0]
}

func (p idleProcess) maintain() {
	if p.tasks == nil {
		noError(p.t, p.store.(store.Maintainer).Maintain(p.t.Context()))
	}
	_, err := p.store.(store.SQLStore).Segments(p.t.Context(), store.SegmentParams{Periods: store.Periods{Published: time.Hour}})
	noError(p.t, err)
}

// onIdleSources runs f on each source in each kind of database. The short form runs the listed subtests.
func onIdleSources(t *testing.T, kinds []string, short string, f func(*testing.T, idleTable)) {
	t.Helper()
	t.Parallel()
	for name, source := range idleSources {
		for _, kind := range kinds {
			if source.table == nil && (kind == "SQLite" || kind == "Postgres" && len(source.sets) > 1) || !testkit.Full() && !strings.Contains(short, kind+"/"+name) {
				continue
			}
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				f(t, source.create(t, kind))
			})
		}
	}
}

// readsOf returns the rows that a job reads. On PostgreSQL, they include those of the process's start.
func (x idleTable) readsOf(t *testing.T, job func(idleProcess)) (n int) {
	t.Helper()
	before := x.rowsRead(t)
	if x.dialect == outrider.Postgres {
		x.run(t, job)
		return x.rowsRead(t) - before
	}
	x.run(t, func(p idleProcess) {
		before = x.rowsRead(t)
		job(p)
		n = x.rowsRead(t) - before
	})
	return n
}

// wantConstantReads compares the rows that each job reads at two sizes of the table.
func (x idleTable) wantConstantReads(t *testing.T, small, large int, jobs map[string]func(idleProcess)) {
	t.Helper()
	reads := map[string][]int{}
	for _, added := range []int{small, large - small} {
		x.grow(t, added)
		for name, job := range jobs {
			reads[name] = append(reads[name], x.readsOf(t, job))
		}
	}
	for name, n := range reads {
		if t.Logf("%s: %d and %d rows read", name, n[0], n[1]); n[1]-n[0] > (large-small)/2 {
			t.Errorf("%s: the rows read grow with the table", name)
		}
	}
}

func TestPollsDoNotGrowWithTheTable(t *testing.T) {
	const short = `Postgres/outbox_events, Postgres/outbox_tasks, Postgres/events, Postgres/UUID jobs, Postgres/sorted jobs, Postgres/delayed jobs,
		MySQL/outbox_events, MySQL/MySQL stream, MySQL/outbox_tasks, MySQL/jobs, MariaDB/UUID events`
	onIdleSources(t, serverKinds, short, func(t *testing.T, x idleTable) {
		x.wantConstantReads(t, 200, 2000, map[string]func(idleProcess){"polls": idleProcess.poll})
	})
}

// These jobs stop at 10,000 rows, so both sizes exceed that.
func TestCountsAndMaintenanceDoNotGrowWithTheTable(t *testing.T) {
	onIdleSources(t, serverKinds, `MySQL/outbox_tasks, Postgres/outbox_tasks, Postgres/events`, func(t *testing.T, x idleTable) {
		x.wantConstantReads(t, 10_500, testkit.Form(14_000, 21_000), map[string]func(idleProcess){
			"status": func(p idleProcess) { p.status() }, "maintenance": idleProcess.maintain})
	})
}

func TestScheduledRowsDoNotHideDueOnes(t *testing.T) {
	onIdleSources(t, append([]string{"SQLite"}, serverKinds...), `SQLite/outbox_tasks, Postgres/jobs, MySQL/sorted jobs`, func(t *testing.T, x idleTable) {
		if !x.hasTasks() {
			return
		}
		x.insert(t, testkit.Form(10_500, 20_000), "mail", "PENDING", x.inDays(7))
		x.insert(t, 10, "mail", "PENDING", x.inDays(-1))
		x.insert(t, 10, "sync", "PENDING", `null`)
		x.run(t, func(p idleProcess) {
			if d := p.status(); d.Pending != (store.Count{N: 20}) || !d.Scheduled.Estimate || d.Scheduled.N < 9980 {
				t.Errorf("%+v are pending and %+v are scheduled", d.Pending, d.Scheduled)
			}
		})
		switch x.dialect {
		case outrider.SQLite:
			return
		case outrider.Postgres:
			x.exec(t, `analyze`)
		}
		n := x.readsOf(t, func(p idleProcess) {
			for range 20 {
				if take(t, p.tasks) == nil {
					t.Error("a due task was not claimed")
				}
			}
		})
		if t.Logf("%d rows read", n); n > 5000 {
			t.Error("the claims read the scheduled rows")
		}
	})
}

func TestDueTasksAreEstimatedAboveTheCap(t *testing.T) {
	t.Parallel()
	x, n := idleSources["outbox_tasks"].create(t, "Postgres"), testkit.Form(11_000, 130_000)
	x.insert(t, n, "mail", "PENDING", `null`)
	x.insert(t, 1000, "sync", "PENDING", x.inDays(-1))
	x.exec(t, `update outbox_tasks set created_at = available_at where task_type = 'sync'`)
	x.run(t, func(p idleProcess) {
		if d := p.status(); d.Pending.Estimate != (n > 50_000) || int(d.Pending.N) < (n+1000)*98/100 || int(d.Pending.N) > (n+1000)*102/100 || d.OldestPending < 22*time.Hour {
			t.Errorf("%+v are pending, the oldest for %v", d.Pending, d.OldestPending)
		}
	})
}

func TestWatcherNoticesAnOldRowThatIsDue(t *testing.T) {
	const short = `Postgres/outbox_tasks, SQLite/outbox_tasks, SQLite/jobs, SQLite/UUID jobs, SQLite/UUID events`
	onIdleSources(t, append([]string{"SQLite"}, serverKinds...), short, func(t *testing.T, x idleTable) {
		if x.table == nil {
			return
		}
		x.insert(t, 1, "mail", "DONE", x.inDays(-1))
		x.insert(t, 1, "mail", "FAILED", `null`)
		x.insert(t, 200, "mail", "PENDING", x.inDays(7))
		x.run(t, func(p idleProcess) {
			p.poll()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var signals atomic.Int64
			go func() { _ = p.watcher.Watch(ctx, func() { signals.Add(1) }) }()
			testkit.Until(t, "the first poll", func() bool { return signals.Load() == 1 })
			for i, status := range []string{"DONE", "FAILED"} {
				x.exec(t, `update `+x.table.Name+` set status = 'PENDING' where status = '`+status+`'`)
				testkit.Until(t, "one signal for the row that was "+status, func() bool { return signals.Load() == int64(i+2) })
			}
		})
	})
}

func TestMaintenanceContinuesAfterManyFailedRows(t *testing.T) {
	t.Parallel()
	x := idleSources["events"].create(t, "Postgres")
	x.exec(t, `insert into jobs (status) select 'FAILED' from generate_series(1, 10000)`)
	// The last two have no event row, and one of them is live.
	x.exec(t, `insert into outbox_row_exceptions (source, row_id, event_key, lane, state, live, holds, slow, due_at, attempts, waited, starts, together, again, class, message, last_failed)
		select 'jobs', int8send(i # (1::bigint << 63)), '', 0, 'FAILED', i / 10002, 0, 0, 0, 1, 0, 0, 0, 0, '', '', 0 from generate_series(1, 10002) i`)
	s := x.open(t, *x.table).(store.Maintainer)
	for _, want := range []string{"10001", "10000"} {
		noError(t, s.Maintain(t.Context()))
		if got := x.text(t, `select count(*) from outbox_row_exceptions where source = 'jobs'`); got != want {
			t.Errorf("%s delivery state rows are left, want %s", got, want)
		}
	}
}

func TestClaimsDoNotSortABacklogOnTheAdvisedIndex(t *testing.T) {
	onIdleSources(t, serverKinds, `Postgres/delayed jobs, MySQL/delayed jobs`, func(t *testing.T, x idleTable) {
		if !x.hasTasks() || x.sets != nil || len(x.table.ClaimOrder) > 0 {
			return
		}
		const backlog = 3000
		x.insert(t, backlog, "mail", "PENDING", x.inDays(-1))
		x.insert(t, backlog, "mail", "PENDING", `null`)
		for _, attempted := range []string{`null`, x.inDays(-1)} {
			x.exec(t, `update jobs set locked_at = `+attempted+` where status = 'PENDING'`)
			if x.dialect == outrider.Postgres {
				x.exec(t, `vacuum analyze`)
			}
			n := x.readsOf(t, func(p idleProcess) {
				for range 10 {
					if take(t, p.tasks) == nil {
						t.Error("a due task was not claimed")
					}
				}
			})
			if n > 5*backlog {
				t.Errorf("attempted at %s: ten claims have read %d rows", attempted, n)
			}
		}
	})
}

func TestWatcherNoticesWhatMaintenanceHasCorrected(t *testing.T) {
	t.Parallel()
	x := idleSource{table: adoptedJobs(rowstore.Table{NextAttempt: "run_at"}), index: "run_at"}.create(t, "SQLite")
	x.insert(t, 1, "mail", "PENDING", x.inDays(7))
	x.run(t, func(p idleProcess) {
		p.claim(store.Fresh) // records that the event waits
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var signals atomic.Int64
		go func() { _ = p.watcher.Watch(ctx, func() { signals.Add(1) }) }()
		testkit.Until(t, "the first poll", func() bool { return signals.Load() == 1 })
		for i, change := range []string{`run_at = ` + x.inDays(1), `run_at = null`, `status = 'DONE'`} {
			x.exec(t, `update jobs set `+change)
			p.maintain()
			testkit.Until(t, "a signal after "+change, func() bool { return signals.Load() == int64(i+2) })
		}
	})
}
