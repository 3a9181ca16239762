//go:build linux

package failover

import (
	"context"
	"database/sql"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func (s *site) awaitFinished() {
	s.t.Helper()
	await(s.t, func() error { return s.checkFinished(s.t.Context(), cli{}) })
}

// checkOtherTypesStart runs tasks of the type Placed while a transaction holds the rows of a query. A claim
// that waited for them would continue after its timeout, so the caller must check that none has failed.
func (s *site) checkOtherTypesStart(locked string, startWorker func()) {
	s.t.Helper()
	blocked := []int{s.add("Rated", http.StatusOK), s.add("Grouped", http.StatusOK), s.add("Costly", http.StatusOK)}
	tx, err := s.db.BeginTx(s.t.Context(), &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	check(s.t, err)
	defer tx.Rollback()
	_, err = tx.Exec(locked + " for update")
	check(s.t, err)
	startWorker()
	for range 3 {
		n := s.add("Placed", http.StatusOK)
		testkit.Until(s.t, "a task of another type", func() bool { return s.unaccepted()[n] == 0 })
	}
	for _, n := range blocked {
		if s.unaccepted()[n] == 0 {
			s.t.Fatalf("task %d has started despite the lock", n)
		}
	}
	check(s.t, tx.Rollback())
	s.awaitFinished()
}

const (
	limitRows   = "select name from outbox_task_rates"
	claimFailed = "cannot claim tasks"
)

func testOtherTypesStart(t *testing.T) {
	t.Helper()
	var listed, rotating []scenario
	for _, e := range testkit.Form([]engine{mySQL}, []engine{postgres, mySQL, mariaDB}) {
		listed, rotating = append(listed, scenario{source{e, tasks}, deliver}), append(rotating, scenario{source{e, tasks}, unlisted})
	}
	concurrently(t, append(listed, rotating...), func(t *testing.T, c scenario) {
		s := newSite(t, c)
		locked := "select id from outbox_tasks" // without a list, no type has a limit of its own
		if c.Work != unlisted {
			locked = limitRows
			s.addWork() // creates those rows
			r := s.start(s.dsn)
			s.awaitFinished()
			r.stop(syscall.SIGTERM)
		}
		var r *relay
		s.checkOtherTypesStart(locked, func() { r = s.start(s.dsn) })
		if log := r.log(); strings.Contains(log, claimFailed) {
			t.Error(log)
		}
	})
}

func testOtherTypesStartInGo(t *testing.T) {
	t.Helper()
	concurrently(t, testkit.Variants(t, scenario{source{postgres, tasks}, deliver}, scenario{source{mariaDB, tasks}, deliver}), func(t *testing.T, c scenario) {
		s := newSite(t, c)
		var log strings.Builder
		stop := s.startGoWorker(&log)
		s.addWork() // creates the rows of the limits
		s.awaitFinished()
		stop()
		s.checkOtherTypesStart(limitRows, func() { stop = s.startGoWorker(&log) })
		if stop(); strings.Contains(log.String(), claimFailed) {
			t.Error(log.String())
		}
	})
}

func (s *site) startGoWorker(log io.Writer) (stop func()) {
	var table interface {
		Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
		Close() error
	}
	var err error
	if s.Engine == postgres {
		table, err = pgstore.OpenTable(s.t.Context(), pgstore.Config{DSN: s.dsn}, rowstore.OutboxTasks)
	} else {
		table, err = mystore.OpenTable(s.t.Context(), mystore.Config{DSN: s.dsn}, rowstore.OutboxTasks)
	}
	check(s.t, err)
	queue, err := table.Tasks(s.t.Context(), "first", time.Second)
	check(s.t, err)
	accept := func(_ context.Context, t *store.Task) error {
		n, err := strconv.Atoi(string(t.Payload))
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.waiting, n)
		return err
	}
	worker, err := task.New(task.Config{Tasks: queue, Poll: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(log, nil)),
		Types: map[string]task.Type{"Placed": {Do: accept}, "Rated": {Do: accept, SharedRate: 100}, "Grouped": {Do: accept, GroupRate: 100},
			"Costly": {Do: accept, SharedConcurrency: 1}}})
	check(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { worker.Run(ctx) })
	stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		check(s.t, table.Close())
	})
	s.t.Cleanup(stop)
	return stop
}

// MySQL's limit applies to any idle connection, and the one with the lock is idle between renewals.
func testLockOutlastsTheLimit(t *testing.T) {
	t.Helper()
	concurrently(t, testkit.Variants(t, scenario{source{mySQL, rowLayout}, deliver}, scenario{source{mariaDB, stream}, deliver}), func(t *testing.T, c scenario) {
		s := newSite(t, c)
		s.LeaseTTL, s.Grace = time.Minute, time.Minute
		_, dsn := s.proxy(faults.Freeze{Limit: 1})
		s.start(dsn)
		holder := "(select max(is_used_lock(concat('outrider.', relay))) from outbox_relays)"
		if c.Kind == stream {
			holder = "(select max(is_used_lock(concat('outrider.', lock_id))) from outbox_stream_relays)"
		}
		s.db.Await("select time >= 3 from information_schema.processlist where id = " + holder)
	})
}

func testPoolerKeepsNoSetting(t *testing.T) {
	t.Helper()
	s := newSite(t, scenario{source{postgres, adopted}, cleanup})
	pooler := testdb.NewPgBouncer(t, s.dsn, "default_pool_size = 1")
	application := postgres.open(t, testdb.WithParams(pooler.DSN, "default_query_exec_mode=simple_protocol"))
	s.addWork()
	s.start(pooler.DSN)
	await(t, func() error {
		err := s.checkFinished(t.Context(), cli{})
		if names := application.Text(`select string_agg(name, ', ') from pg_settings where source = 'session' and name <> 'application_name'`); names != "" {
			t.Fatalf("the application's session has the settings %s", names)
		}
		return err
	})
}
