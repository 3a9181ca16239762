package cli

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/all"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// runFailingService runs a Go service whose handler always fails, until the test ends.
func runFailingService(t *testing.T, dsn, file string) {
	t.Helper()
	svc, err := service.New(t.Context(), service.Config{
		Drivers:  []service.Driver{all.Driver{}},
		Database: dsn, File: file, Logger: slog.New(slog.DiscardHandler), Worker: service.Worker{RetryDelay: time.Hour, SLA: 3 * time.Hour},
		Tasks: map[string]task.Type{"Classify": {Do: func(context.Context, *store.Task) error { return errors.New("invalid_api_key") }}},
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

// wantOneRetryingTask checks the reports on the service of runFailingService.
func wantOneRetryingTask(t *testing.T, flags ...string) {
	t.Helper()
	status := regexp.MustCompile(`(?s)invalid_api_key.*\ntasks +\S+ +0 +0 +1 +0 +0 +3h00m`)
	testkit.Eventually(t, func() error {
		if out := mustRun(t, append([]string{"status"}, flags...)...); !status.MatchString(out) {
			return errors.New(out)
		}
		return nil
	})
	var codes []string
	for _, f := range doctorFindings(t, flags...) {
		codes = append(codes, f.Code)
	}
	if got := strings.Join(codes, " "); got != "delivery-failing retention-unset" {
		t.Errorf("doctor reports %s", got)
	}
	wantOutput(t, mustRun(t, append([]string{"failures"}, flags...)...), "invalid_api_key", "after the repair  outrider retry --waiting", "next: outrider show ")
}

func TestReportsOnAGoServiceWithOnlyTasks(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "outbox_tasks", "select 1")
	wantFindings(t, "schema-missing", "--db", a.dsn)
	runFailingService(t, a.dsn, "")
	a.exec(t, "insert into outbox_tasks (task_type) values ('Classify')")
	wantOneRetryingTask(t, "--db", a.dsn)
}

func TestReportsOnAGoServiceWithItsOwnTable(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "website_category_classification_outbox", "select 1")
	testdb.Script(t, a.db, "../../../examples/adopted/websites/mysql.sql")
	mapping := mustRun(t, "adopt", "--embedded", "--tasks", "--table", a.table, "--db", a.dsn)
	mapping = strings.Replace(mapping, "    table:\n", "    table:\n      type: =Classify\n", 1)
	mapping = strings.Replace(mapping, "failed: FAILED}", "failed: FAILED, discarded: COMPLETED}", 1)
	file := writeConfig(t, mapping+"workers: [{name: tasks, retry_delay: 1h}]\n")
	runFailingService(t, a.dsn, file)
	a.exec(t, "insert into "+a.table+" values (random_bytes(16), random_bytes(16), 'PENDING', 1, now() - interval 10 minute, 'other: invalid_api_key', now() - interval 20 minute, 0)")
	wantOneRetryingTask(t, "--db", a.dsn, "-c", file)

	for _, command := range []string{"status", "doctor", "console"} {
		wantFailure(t, exitFailed, "pass the mapping with -c FILE", command, "--db", a.dsn)
	}
	wantFailure(t, exitUsage, "use --server", "pause", "tasks", "--reason", "test", "--db", a.dsn, "-c", file)
	setenv(t, "OUTRIDER_DB", a.dsn)
	_, out, errs := runWithInput(t, "", "status", "-c", writeConfig(t, mapping))
	wantOutput(t, out+errs, "invalid_api_key", "the file has no retry_delay")

	wantOutput(t, mustRun(t, "redrive", "--where", "state:waiting", "--dry-run", "-c", file), "--token")
	mustRun(t, "retry", "--waiting", "-c", file)
	testkit.Until(t, "the task has run again", func() bool {
		var ran bool
		return a.db.QueryRow("select version > 1 and attempted_at > now() - interval 5 minute from "+a.table).Scan(&ran) == nil && ran
	})
}
