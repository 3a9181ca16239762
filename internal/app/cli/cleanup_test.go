package cli

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/migration"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestCleanupCommands(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		r.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
			values ('order', 'failed', 'Unroutable', '1'), ('order', 'discarded', 'Unroutable', '2')`)
		r.publish(t, 20)
		mustRun(t, "skip", "2", "--db", r.owner)
		enqueue(t, r.owner, 3) // these stay pending
		file := r.config(t, "published: 1s, discarded: 30d, batch_size: 7, ARCHIVE")

		wantFailure(t, exitFailed, "outrider migrate up --set ops -c "+file, "cleanup", "run", "-c", file)
		r.allowRetention(t)
		mustRun(t, "cleanup", "run", "-c", r.config(t, "published: 14d"))
		mustRun(t, "cleanup", "pause", "--reason", "audit\x1b[2J", "-c", file)
		wantFailure(t, exitFailed, "outrider cleanup resume -c "+file, "cleanup", "run", "-c", file)
		if out := mustRun(t, "cleanup", "history", "-c", file); !strings.Contains(out, "audit") || strings.Contains(out, "\x1b") {
			t.Errorf("history: %q", out)
		}
		r.wantCount(t, "outbox_events", 25)

		mustRun(t, "cleanup", "resume", "-c", file)
		mustRun(t, "cleanup", "run", "-c", file)
		r.wantCount(t, "outbox_events", 5)
		r.wantArchived(t, file, 20)
		history := cleanupJSON(t, "history", "-c", file)
		if run := history.Runs[0]; len(history.Runs) != 2 || run.Outcome != ops.Completed || run.Deleted != 20 || run.Archived != 20 {
			t.Errorf("history: %+v", history)
		}

		// The pending events are still delivered, and only the FAILED event outlives its period.
		p := startRetentionRelay(t, r.config(t, "published: 1s, discarded: 1s"))
		p.waitForMetric(t, "events_total", 3)
		p.waitForMetric(t, "cleanup_deleted_total", 4)
		p.stop(t)
		r.wantCount(t, "outbox_events", 1)
		r.wantCount(t, "outbox_events where aggregate_id = 'failed'", 1)
	})
}

func TestCleanupFailuresDoNotStopDelivery(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		if err := os.WriteFile(r.archiveDir, nil, 0o600); err != nil { // a file in place of the directory
			t.Fatal(err)
		}
		file := r.config(t, "published: 1s, ARCHIVE")
		p := startRetentionRelay(t, file)
		p.wait(t, "level=ERROR .*outrider migrate up --set ops")
		p.waitForMetric(t, "cleanup_failures_total", 1)
		enqueue(t, r.owner, 10)
		p.waitForMetric(t, "events_total", 10)

		r.allowRetention(t)
		p.waitForMetric(t, "archive_failing", 1)
		p.waitForMetric(t, "cleanup_failures_total", p.metric(t, "cleanup_failures_total")+1)
		r.wantCount(t, "outbox_events", 10)
		if code, body := get(t, p.url+"/readyz"); code != http.StatusOK {
			t.Errorf("/readyz: %d %s", code, body)
		}

		if err := os.Remove(r.archiveDir); err != nil {
			t.Fatal(err)
		}
		p.waitForMetric(t, "cleanup_deleted_total", 10)
		p.waitForMetric(t, "cleanup_last_run_timestamp_seconds", 1)
		p.waitForMetric(t, "archive_last_verified_timestamp_seconds", 1)
		mustRun(t, "cleanup", "pause", "-c", file)
		p.waitForMetric(t, "cleanup_paused", 1)
		if deleted, failing := p.metric(t, "cleanup_deleted_total"), p.metric(t, "archive_failing"); deleted != 10 || failing != 0 {
			t.Errorf("deleted: %v, failing: %v", deleted, failing)
		}
		p.stop(t)
		r.wantArchived(t, file, 10)
	})
}

func TestCleanupCountsRunsThatCannotStart(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.allowRetention(t)
	r.exec(t, "drop table outbox_cleanup_runs")
	p := startRetentionRelay(t, r.config(t, "published: 14d"))
	p.waitForMetric(t, "cleanup_failures_total", 1)
	p.stop(t)
}

func TestCleanupWaitsForNewDestination(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "sqlite") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := newRetentionDB(t, kind)
			r.allowRetention(t)
			r.publish(t, 10)
			r.destinations += ", {name: analytics, log: {}, from: earliest}"
			file := r.config(t, "published: 1s")
			wantFailure(t, exitFailed, "analytics", "cleanup", "run", "-c", file)
			wantFailure(t, exitFailed, "analytics", "cleanup", "run", "-c", r.config(t, "payloads: 1s"))
			r.wantCount(t, "outbox_events where length(payload) > 0", 10)

			p := startRetentionRelay(t, file)
			p.waitForMetric(t, "cleanup_deleted_total", 10)
			p.waitForMetric(t, "events_total", 10)
			p.stop(t)
		})
	}
}

func TestCleanupErasesPayloads(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		r.allowRetention(t)
		enqueue(t, r.owner, 5)
		p := startRetentionRelay(t, r.config(t, "published: 14d, payloads: 1s"))
		p.waitForMetric(t, "cleanup_erased_total", 5)
		p.stop(t)
		r.wantCount(t, "outbox_events", 5)
		r.wantCount(t, "outbox_events where length(payload) > 0", 0)
	})
}

func TestCleanupOfAdoptedTable(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		r.exec(t, `create table orders (id bigint primary key, body text, status varchar(20) not null, sent_at timestamp null)`)
		r.exec(t, `insert into orders values (1, '1', 'PUBLISHED', '2020-01-01 00:00:00'), (2, '2', 'FAILED', null), (3, '3', 'PENDING', null)`)
		r.mapping = `table: {name: orders, type: =OrderPlaced, payload: body, published_at: sent_at, zone: UTC, status: {column: status, failed: FAILED}}`
		r.migrate(t, "rows")
		r.allowRetention(t)
		r.grant(t, "select, update, delete", "orders")
		if r.dialect == "mysql" {
			r.grant(t, "select, references", "shop.*")
		}
		r.grantStateTables(t, "outbox_row_")
		r.grant(t, "select, insert, delete", "outbox_archives", "outbox_archive_events")

		p := startRetentionRelay(t, r.config(t, "published: 14d, archive: {table: true}"))
		p.waitForMetric(t, "cleanup_deleted_total", 1)
		p.waitForMetric(t, "events_total", 1)
		p.stop(t)
		r.wantCount(t, "orders", 2)

		file := r.config(t, "published: 1s, archive: {table: true}")
		waitForExpiry(t, file, 1)
		mustRun(t, "cleanup", "run", "--table", "orders", "-c", file)
		r.wantCount(t, "orders", 1)
		r.wantCount(t, "orders where status = 'FAILED'", 1)
		r.wantArchived(t, file, 2)
	})
}

func TestCleanupOfTasksAndInbox(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		r.migrate(t, "tasks", "inbox")
		r.allowRetention(t)
		r.grant(t, "select, update, delete", "outbox_tasks")
		r.grantStateTables(t, "outbox_task_")
		r.grant(t, "select, delete", "inbox_events")
		past := "1577836800000000"
		if r.dialect == "postgres" {
			past = "'2020-01-01'"
		}
		r.exec(t, `insert into outbox_tasks (task_type, payload, status) values
			('mail', '1', 'DONE'), ('mail', '2', 'DISCARDED'), ('mail', '3', 'FAILED'), ('mail', '4', 'PENDING')`)
		r.exec(t, `update outbox_tasks set done_at = `+past+` where status = 'DONE'`)
		r.exec(t, `insert into inbox_events (consumer, event_id) values ('billing', 'a'), ('billing', 'b')`)
		enqueue(t, r.owner, 3)

		mustRun(t, "cleanup", "run", "-c", r.config(t, "tasks: {done: 7d}, inbox: 7d, ARCHIVE"))
		r.wantCount(t, "outbox_tasks", 3)
		r.wantCount(t, "inbox_events", 2)

		file := r.config(t, "tasks: {done: 1s, discarded: 1s}, inbox: 1s, ARCHIVE")
		p := startRetentionRelay(t, file)
		p.waitForMetric(t, "cleanup_deleted_total", 3)
		p.stop(t)
		r.wantCount(t, "outbox_tasks where status in ('FAILED', 'PENDING')", 2)
		r.wantCount(t, "inbox_events", 0)
		r.wantCount(t, "outbox_events", 3)
		r.wantArchived(t, file, 2)
		if out := mustRun(t, "cleanup", "pause", "-c", file); strings.Contains(out, "warning") {
			t.Errorf("the pause does not protect the archives of the tasks:\n%s", out)
		}
	})
}

func TestCleanupKilledWhileArchiving(t *testing.T) {
	testkit.Timed(t, "a killed cleanup's lease expires")
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		const events = 400
		r.allowRetention(t)
		r.publish(t, events)
		// Small, paced batches keep the archive open long enough to kill the relay.
		p := startRetentionRelay(t, r.config(t, "published: 1s, batch_size: 2, busy_percent: 10, lease_ttl: 1s, ARCHIVE"))
		testkit.Until(t, "the archive is being written", func() bool {
			files, err := filepath.Glob(filepath.Join(r.archiveDir, "shop", "*"))
			return err == nil && len(files) > 0
		})
		p.signal(t, os.Kill)
		p.end(t)
		t.Logf("%d of %d events remain after the kill", r.count(t, "outbox_events"), events)

		file := r.config(t, "published: 1s, ARCHIVE")
		p = startRetentionRelay(t, file)
		p.waitForMetric(t, "cleanup_last_run_timestamp_seconds", 1)
		p.stop(t)
		r.wantCount(t, "outbox_events", 0)
		r.wantArchived(t, file, events)
		if runs := cleanupJSON(t, "history", "--limit", "1000", "-c", file).Runs; runs[len(runs)-1].Outcome != ops.Interrupted {
			t.Errorf("history: %+v", runs)
		}
	})
}

func TestCleanupReportsProgressAndStopsOnInterrupt(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.allowRetention(t)
	r.publish(t, 5000)
	file := r.config(t, "published: 1s")
	p := start(t, "cleanup", "run", "-c", r.config(t, "published: 1s, batch_size: 1, busy_percent: 1, lease_ttl: 10m"))
	p.wait(t, `outbox_events: \d+ deleted`)
	wantFailure(t, exitFailed, ops.ErrBusy.Error(), "cleanup", "run", "-c", file)
	p.signal(t, os.Interrupt)
	if code := p.end(t); code != exitFailed {
		t.Fatalf("exit %d:\n%s", code, p.said())
	}

	mustRun(t, "cleanup", "run", "-c", file) // the lease is free at once
	r.wantCount(t, "outbox_events", 0)
	if runs := cleanupJSON(t, "history", "-c", file).Runs; len(runs) != 2 || runs[1].Outcome != ops.Interrupted {
		t.Errorf("history: %+v", runs)
	}
}

func TestInterruptedDryRunOffersNoContinuation(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.allowRetention(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	code := Run(ctx, []string{"cleanup", "run", "--dry-run", "-c", r.config(t, "published: 1s")}, nil, &out, &out)
	if text := out.String(); code != exitFailed || !strings.Contains(text, "the dry run was interrupted") || strings.Contains(text, "to continue") {
		t.Errorf("exit %d:\n%s", code, text)
	}
}

func TestCleanupRefusals(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.allowRetention(t)
	r.publish(t, 3)
	wantFailure(t, exitFailed, "docs/guides/cleanup.md", "cleanup", "run", "-c", r.config(t, ""))
	file := r.config(t, `published: 1s, tasks: {done: 1d}, blackouts: [
    {from: "06:00", to: "18:00", zone: Asia/Seoul}, {from: "18:00", to: "06:00", zone: Asia/Seoul}]`)
	wantFailure(t, exitFailed, "--set inbox", "cleanup", "run", "-c", r.config(t, "inbox: 1d"))
	wantFailure(t, exitUsage, "outbox_tasks", "cleanup", "run", "--table", "tasks", "-c", file)
	wantFailure(t, exitUsage, "--limit", "cleanup", "history", "--limit", "0", "-c", file)
	wantFailure(t, exitFailed, "--ignore-blackouts", "cleanup", "run", "-c", file)
	if history := mustRun(t, "cleanup", "history", "-c", file); strings.Count(history, "waiting for the end of the blackout daily") != 2 {
		t.Errorf("the history does not name the blackout of both tables:\n%s", history)
	}
	r.wantCount(t, "outbox_events", 3)

	// The missing task table does not prevent the cleanup of events.
	wantFailure(t, exitFailed, "--set tasks", "cleanup", "run", "--ignore-blackouts", "-c", file)
	r.wantCount(t, "outbox_events", 0)
}

func TestMigrateCreatesOpsTablesForRetention(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	file := r.config(t, "published: 14d")
	status := []string{"migrate", "status", "--set", "ops", "-c", file}
	mustRun(t, "migrate", "up", "-c", r.config(t, ""))
	mustRun(t, "migrate", "up", "--set", "stream", "-c", file)
	wantFailure(t, exitMigrate, "", status...)

	var view migration.UpView
	if runInto(t, &view, "migrate", "up", "-c", file); len(view.Steps) != 0 || len(view.OpsSteps) == 0 {
		t.Errorf("applied %+v", view)
	}
	mustRun(t, status...)
	if out := mustRun(t, "migrate", "sql", "--set", "ops", "--dialect", "postgres"); !strings.Contains(out, "outbox_cleanup_jobs") {
		t.Error(out)
	}
}

// An old backlog that from: now excludes must remain available for a full period.
func TestCleanupKeepsExcluded(t *testing.T) {
	t.Parallel()
	for kind, longAgo := range map[string]string{"postgres": "'2020-01-01'", "sqlite": "1577836800000000"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := newRetentionDB(t, kind)
			r.allowRetention(t)
			enqueue(t, r.owner, 3)
			r.exec(t, "update outbox_events set created_at = "+longAgo)
			r.destinations = "{name: orders, log: {}, from: now}"
			startRetentionRelay(t, r.config(t, "")).stop(t)

			file := r.config(t, "published: 14d")
			cleanupJSON(t, "run", "-c", file)
			r.wantCount(t, "outbox_events", 3)

			r.exec(t, "update outbox_journal set settled_at = "+longAgo)
			cleanupJSON(t, "run", "-c", file)
			r.wantCount(t, "outbox_events", 0)
		})
	}
}
