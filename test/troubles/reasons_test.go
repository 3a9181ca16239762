package troubles

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// newReportingScene returns a scene on PostgreSQL with the ops tables.
func newReportingScene(t *testing.T) *scene {
	t.Helper()
	s := newScene(newDatabase(t, variant{"postgres", "outbox_tasks", 1}))
	_, err := migrate.Up(s.Context(), s.db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Ops})
	s.must(err)
	return s
}

// awaitReportedWait waits until the only worker reports a wait, and returns it.
func (s *scene) awaitReportedWait() (wait store.ReportedWait) {
	s.Helper()
	testkit.Until(s, "the worker reports a wait", func() bool {
		reports, err := pauses.Table{DB: s.db, Dialect: outrider.Postgres, Name: s.table}.Reports(s.Context())
		s.must(err)
		if len(reports) != 1 || len(reports[0].States[0].Waits) == 0 {
			return false
		}
		wait = reports[0].States[0].Waits[0]
		return true
	})
	return wait
}

// refusingURL returns the local end of an open connection. It refuses connections, and no other test can listen there.
func (s *scene) refusingURL() string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	s.Cleanup(func() { listener.Close() })
	conn, err := net.Dial("tcp", listener.Addr().String())
	s.must(err)
	s.Cleanup(func() { conn.Close() })
	return "http://" + conn.LocalAddr().String()
}

func TestOutageIsNotBlamedOnARate(t *testing.T) {
	t.Parallel()
	for sampleEvery, want := range map[string]string{
		"1s":  `(?s)connection refused.*next: outrider failures`,
		"off": `(?s)wait because the application is unavailable.*next: outrider doctor`,
	} {
		t.Run(sampleEvery, func(t *testing.T) {
			t.Parallel()
			s := newReportingScene(t)
			s.add(troubled, 2)
			s.url = s.refusingURL()
			s.settings = ", rate: 100/s, sla: {max_age: 1s}"
			s.run(service.Config{YAML: fmt.Appendf(s.yaml(httpWorker(s.url)), "metrics: {sample_every: %s}\n", sampleEvery)})
			if wait := s.awaitReportedWait(); wait.Reason != store.WaitOutage {
				t.Fatalf("the worker reports %+v", wait)
			}
			s.awaitOutputWithout(want, "rate: 100/s", "explain", "1", "--tasks")
			s.awaitOutputWithout(`no estimate: the application is unavailable`, "rate: 100/s", "status")
		})
	}
}

func TestSmallWorkerReportsItsReason(t *testing.T) {
	t.Parallel()
	s := newReportingScene(t)
	table, err := pgstore.OpenTable(t.Context(), pgstore.Config{DSN: s.dsn}, rowstore.OutboxTasks)
	s.must(err)
	t.Cleanup(func() { table.Close() })
	queue, err := table.Tasks(t.Context(), "tasks", time.Minute)
	s.must(err)
	blocking := task.Type{Do: func(_ context.Context, t *store.Task) error {
		s.record(t.Type)
		<-s.released
		return nil
	}}
	types := map[string]task.Type{troubled: blocking}
	for i := range 199 {
		types[fmt.Sprint("Type", i)] = blocking
	}
	worker, err := task.New(task.Config{Tasks: queue, Types: types, Logger: slog.New(slog.NewTextHandler(s, nil))})
	s.must(err)
	var running sync.WaitGroup
	running.Go(func() { worker.Run(t.Context()) })
	t.Cleanup(running.Wait)

	s.awaitCalls(troubled, 1)
	s.add("Type198", 1)
	s.awaitOutput(`of type Type198 wait on concurrency: 1 per process; type Troubled has 1 of 1 running tasks; limit the Concurrency of type Troubled`, "explain", "2")
	if wait := s.awaitReportedWait(); wait.Reason != store.WaitConcurrency || len(wait.Types) > 0 {
		t.Errorf("the worker reports %+v, want one reason for all types", wait)
	}
}
