package cli

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/all"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// runGoWorkers runs a Go service until the test ends.
func runGoWorkers(t *testing.T, r *retentionDB, workers ...service.Worker) {
	t.Helper()
	svc, err := service.New(t.Context(), service.Config{
		Drivers: []service.Driver{all.Driver{}}, Database: r.owner, Workers: workers, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := svc.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// completing returns the handler of one type, which completes each task at once.
func completing(taskType string) map[string]task.Type {
	return map[string]task.Type{taskType: {Do: func(context.Context, *store.Task) error { return nil }}}
}

func (r *retentionDB) awaitTasks(t *testing.T, want int, where string) {
	t.Helper()
	testkit.Until(t, where, func() bool { return r.count(t, "outbox_tasks where "+where) == want })
}

func TestGoWorkerSlots(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		untilTheEnd := func(context.Context, *store.Task) error {
			<-t.Context().Done()
			return nil
		}
		runGoWorkers(t, r, service.Worker{Name: "mail", Tasks: completing("Mail")},
			service.Worker{Name: "imports", Concurrency: 2, Tasks: map[string]task.Type{"CSV": {Do: untilTheEnd}, "XML": {Do: untilTheEnd}}})
		r.exec(t, "insert into outbox_tasks (task_type) values ('CSV'), ('CSV'), ('XML'), ('XML')")
		r.awaitTasks(t, 2, "status = 'RUNNING'")
		r.exec(t, "insert into outbox_tasks (task_type) values ('Mail')")
		r.awaitTasks(t, 1, "status = 'DONE'")
		r.wantCount(t, "outbox_tasks where status = 'RUNNING'", 2)
	})
}

// The queue is named after the first service's worker, which must not capture the pause or the SLA of the others.
func TestGoWorkerPausesAndSLAs(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		runGoWorkers(t, r, service.Worker{Name: "mail", Tasks: completing("Mail")})
		testkit.Until(t, "the queue's name", func() bool { return r.count(t, "outbox_task_sources where destination = 'mail'") == 1 })
		runGoWorkers(t, r, service.Worker{Name: "imports", Tasks: completing("Import")}, service.Worker{Name: "ai", SLA: time.Second, Tasks: completing("AI")})
		testkit.Until(t, "the reports", func() bool { return r.count(t, "(select distinct recorder from outbox_samples where tier = 2) x") == 2 })
		operate := func(args ...string) string { return mustRun(t, append(args, "--tasks", "--db", r.owner)...) }
		pause := func(name string) (out string) {
			testkit.Until(t, "the confirmation", func() bool {
				out = operate("pause", name)
				return regexp.MustCompile(`paused\nconfirmed by`).MatchString(out)
			})
			return out
		}

		wantAll(t, pause("mail"), "the workers ai, imports are not paused")
		pause("ai")
		r.exec(t, "insert into outbox_tasks (task_type) values ('Mail'), ('AI'), ('Import')")
		r.awaitTasks(t, 1, "task_type = 'Import' and status = 'DONE'")
		onlyAIIsLate := regexp.MustCompile(`\nmail .* -\n +type AI .* 1s BREACHED\n`)
		testkit.Eventually(t, func() error {
			if _, out, _ := runWithInput(t, "", "status", "--tasks", "--db", r.owner); !onlyAIIsLate.MatchString(out) {
				return errors.New(out)
			}
			return nil
		})

		wantAll(t, pause("--all-workers"), "the pause covers: ai, imports, mail")
		r.exec(t, "insert into outbox_tasks (task_type) values ('Import')")
		wantAll(t, operate("resume", "ai"), "the pause of all workers is still in effect")
		r.wantCount(t, "outbox_tasks where status = 'PENDING'", 3)
		wantAll(t, operate("resume", "--all-workers"), "every worker resumed", "the pause of mail is still in effect")
		r.awaitTasks(t, 3, "task_type <> 'Mail' and status = 'DONE'")
		r.wantCount(t, "outbox_tasks where status = 'PENDING'", 1)
		operate("resume", "mail")
		r.awaitTasks(t, 4, "status = 'DONE'")
		r.wantCount(t, "outbox_pauses", 0)
	})
}

func TestReportsReadAFileWithSeveralGoWorkers(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "tasks", "ops")
	r.exec(t, "insert into outbox_tasks (task_type) values ('Mail')")
	file := writeConfig(t, "sources: [{name: db}]\nworkers: [{name: mail, concurrency: 10}, {name: imports}]")
	wantAll(t, mustRun(t, "list", "--db", r.owner, "-c", file), "Mail")
}
