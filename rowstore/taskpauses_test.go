package rowstore_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestGoWorkerFollowsPauses(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		var ran atomic.Int32
		worker, err := task.New(task.Config{Tasks: db.tasks(t, rowstore.OutboxTasks, time.Hour), Poll: 10 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
			Do: func(context.Context, *store.Task) error { ran.Add(1); return nil }})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { worker.Run(ctx) })
		defer running.Wait()
		defer stop()
		reports := func() []pauses.Report {
			reports, err := pauses.Table{DB: db.DB, Dialect: db.dialect, Name: "outbox_tasks"}.Reports(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return reports
		}
		pause := func(name string) {
			db.exec(t, `insert into outbox_pauses (table_name, destination, paused_by, paused_at, reason) select 'outbox_tasks', `+name+`, 'oncall', 1, '' from outbox_task_sources`)
		}
		applied := func(n int) func() bool {
			return func() bool { r := reports(); return len(r) == 1 && r[0].Worker && len(r[0].Applied) == n }
		}

		add(t, o, db, 1, outrider.Task{Type: "mail"})
		testkit.Until(t, "a task runs without the ops tables", func() bool { return ran.Load() == 1 })
		if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Ops}); err != nil {
			t.Fatal(err)
		}
		pause(`destination`)
		testkit.Until(t, "the worker confirms the pause", applied(1))
		add(t, o, db, 1, outrider.Task{Type: "mail"})
		pause(`'another'`) // its confirmation shows that the worker has had time for the task
		testkit.Until(t, "the worker reads the pauses again", applied(2))
		if ran.Load() != 1 {
			t.Error("a task ran during the pause")
		}
		db.exec(t, `delete from outbox_pauses where destination <> 'another'`)
		testkit.Until(t, "the worker resumes", func() bool { return ran.Load() == 2 })
		stop()
		running.Wait()
		if left := reports(); len(left) != 0 {
			t.Errorf("a stopped worker is still listed: %+v", left)
		}
	})
}

func TestTakeLeavesOutTypes(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		add(t, o, db, 3, outrider.Task{Type: "a"}, outrider.Task{Type: "b'"}, outrider.Task{Type: "c"})
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		for _, want := range []string{"c", ""} {
			got, _, err := takeOne(t.Context(), q, onetype.Params{Except: []string{"a", "b'"}})
			if err != nil || (got == nil) != (want == "") || got != nil && got.Type != want {
				t.Fatalf("got %+v, %v; want type %q", got, err, want)
			}
		}
	})
}
