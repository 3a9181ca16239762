package cli

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// wantPaused checks the tables whose cleanup is paused, in the order of their names.
func (r *retentionDB) wantPaused(t *testing.T, tables ...string) {
	t.Helper()
	r.wantCount(t, "outbox_cleanup_jobs where paused_at > 0", len(tables))
	r.wantCount(t, "outbox_cleanup_jobs where paused_at > 0 and job in ('"+strings.Join(tables, "', '")+"')", len(tables))
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func TestCleanupPauseCoversTheSource(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		r.migrate(t, "tasks", "inbox", "ops")
		r.relay = r.owner
		file := r.config(t, "published: 14d") // another process can clean the other tables
		console := startServer(t, "console", "--db", r.owner, "--listen", "127.0.0.1:0")
		all := []string{"inbox_events", "outbox_events", "outbox_tasks"}
		for _, flag := range []string{"--config=" + file, "--db=" + r.owner, "--server=" + console} {
			mustRun(t, "cleanup", "pause", "--table", "outbox_tasks", "--reason", "legal hold", flag)
			r.wantPaused(t, "outbox_tasks")
			mustRun(t, "cleanup", "pause", "--reason", "maintenance", flag)
			r.wantPaused(t, all...)
			r.wantCount(t, "outbox_cleanup_jobs where pause_reason = 'legal hold'", 1)
			if code, said := tell(t, "cleanup", "pause", "--table", "outbox_task", flag); code == exitOK || !strings.Contains(said, strings.Join(all, ", ")) {
				t.Errorf("a misspelled table gives exit %d: %s", code, said)
			}
			out := mustRun(t, "cleanup", "resume", "--tasks", flag)
			wantAll(t, out, "table outbox_tasks: lifted the pause by oncall", "legal hold", "maintenance")
			r.wantPaused(t, "inbox_events", "outbox_events")
			if out := mustRun(t, "cleanup", "resume", flag); strings.Count(out, "lifted") != 2 || strings.Contains(out, "legal hold") {
				t.Errorf("the second resume:\n%s", out)
			}
			r.wantPaused(t)
		}

		post(t, console+"/actions/pause-cleanup", url.Values{"subject": {"inbox_events"}, "reason": {"legal hold"}})
		r.wantPaused(t, "inbox_events")
		wantAll(t, post(t, console+"/actions/pause-cleanup", nil), "Cleanup is paused for "+strings.Join(all, ", "), "This console cannot see the policy")
		r.wantPaused(t, all...)
		_, page := get(t, console+"/confirm/resume-cleanup?tasks=1")
		wantAll(t, page, append(all, "legal hold", "Paused by oncall")...)
		wantAll(t, post(t, console+"/actions/resume-cleanup?tasks=1", nil), "Lifted the pause of inbox_events by oncall", "legal hold")
		r.wantPaused(t)

		response, err := owner.Post(console+"/api/v1/retention/pause", "application/json", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		r.wantPaused(t, all...)
	})
}

func TestCleanupPauseOfAdoptedTables(t *testing.T) {
	t.Parallel()
	onKinds(t, testkit.Variants(t, "sqlite", "postgres", "mysql"), func(t *testing.T, kind string) {
		r := newRetentionDB(t, kind)
		mustRun(t, "migrate", "down", "--to", "0", "--force", "--db", r.owner)
		r.migrate(t, "rows", "ops")
		database := fmt.Sprintf("%s: {dsn: %q}", r.dialect, r.owner)
		if path, ok := strings.CutPrefix(r.owner, "sqlite:"); ok {
			database = fmt.Sprintf("sqlite: {path: %q}", path)
		}
		fileOf := func(tables ...string) string {
			var sources, destinations []string
			for _, name := range tables {
				sources = append(sources, fmt.Sprintf("{name: %s, %s, table: {name: %[1]s, published_at: sent_at}, retention: {published: 7d}}", name, database))
				destinations = append(destinations, fmt.Sprintf("{name: %s, source: %[1]s, log: {}}", name))
			}
			return writeConfig(t, "sources: ["+strings.Join(sources, ", ")+"]\ndestinations: ["+strings.Join(destinations, ", ")+"]")
		}
		both, orders := fileOf("orders", "invoices"), fileOf("orders")

		wantFailure(t, exitFailed, "-c", "cleanup", "pause", "--db", r.owner)
		for _, flag := range []string{"--config=" + both, "--db=" + r.owner} {
			for _, table := range []string{"outbox_tasks", "inbox_events", "outbox_events"} {
				wantFailure(t, exitFailed, table, "cleanup", "pause", "--table", table, flag)
			}
		}
		r.wantPaused(t)

		mustRun(t, "cleanup", "pause", "--table", "invoices", "-c", both)
		mustRun(t, "cleanup", "pause", "-c", orders)
		r.wantPaused(t, "invoices", "orders")
		for _, args := range [][]string{{"-c", orders}, {"-c", both, "--source", "orders"}} {
			mustRun(t, slices.Concat([]string{"cleanup", "resume"}, args)...)
			r.wantPaused(t, "invoices")
		}

		// A stored pause can be lifted although no source has its table.
		r.exec(t, "insert into outbox_cleanup_jobs (job, paused_at, paused_by) values ('outbox_tasks', 1, 'ann')")
		wantFailure(t, exitFailed, "outbox_tasks", "cleanup", "pause", "--table", "outbox_tasks", "-c", orders)
		wantAll(t, mustRun(t, "cleanup", "resume", "--table", "outbox_tasks", "-c", orders), "lifted the pause by ann")
		mustRun(t, "cleanup", "resume", "--table", "invoices", "-c", orders)
		r.wantPaused(t)
	})
}

func TestFailedCleanupReportsAMisspelledRelease(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.allowRetention(t)
	r.publish(t, 1)
	mustRun(t, "cleanup", "run", "-c", r.config(t, "published: 1s, ARCHIVE"))
	r.exec(t, "update outbox_archive_records set archived_at = 1")
	shortened := r.config(t, fmt.Sprintf("published: 1s, archive: {dir: %q, keep: 1d}", r.archiveDir))
	_, said := tell(t, "cleanup", "run", "--release", "wrong", "-c", shortened)
	wantAll(t, said, `no record of database "wrong"`, "cannot be removed", "--release")
}
