package admin

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
)

func wantNone(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(page, text) {
			t.Errorf("the page has %q", text)
		}
	}
}

func TestConsoleOffersApprovalInsteadOfARefusal(t *testing.T) {
	t.Parallel()
	h := newHandler(Config{Sources: []Source{SourceOf(failedOutbox(t, true, order("1", "{}")))}})
	request{line: "GET /confirm/retry?subject=1"}.want(t, h, http.StatusOK, ">Retry now</button>")
	page := request{line: "GET /confirm/skip?subject=1"}.want(t, h, http.StatusOK, "Skip with approval")
	wantNone(t, page.Body.String(), "/actions/skip")
	page = request{line: "POST /actions/skip?subject=1"}.want(t, h, http.StatusForbidden, `value="row:1 destination:orders state:failed"`)
	wantNone(t, page.Body.String(), "--dry-run")

	// This process has no destination to which it could send a message.
	wantNone(t, request{line: "GET /destinations"}.want(t, h, http.StatusOK, ">Pause<").Body.String(), "Test publish")
}

func TestConsoleOffersNothingThatAnAdoptedTableRefuses(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	db := newLiveOutbox(t, outrider.SQLite, path).db
	must(migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Rows}))
	must(db.Exec(`create table jobs (id integer primary key, kind text, status text not null, attempts integer not null, claimed_at text)`))
	must(db.Exec(`insert into jobs values (1, 'a', 'RUNNING', 1, datetime('now')), (2, 'a', 'FAILED', 1, null), (3, 'a', 'PENDING', 0, null)`))
	consoleOf := func(discarded string) http.Handler {
		table := must(sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: path, Logger: quiet}, rowstore.Table{
			Name: "jobs", Type: "kind", Attempts: "attempts", ClaimedAt: "claimed_at", Zone: "UTC",
			Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED", Discarded: discarded},
		}))
		t.Cleanup(func() { table.Close() })
		must(table.Tasks(t.Context(), "tasks", time.Minute))
		service := must(ops.NewService(ops.ServiceConfig{Store: table, Table: "jobs", Tasks: true, DB: db, Dialect: outrider.SQLite, Logger: quiet}))
		return newHandler(Config{Sources: []Source{SourceOf(service)}})
	}
	offersCancel := func(h http.Handler, path string) bool {
		page := request{line: "GET " + path}.want(t, h, http.StatusOK, "").Body.String()
		return strings.Contains(page, "/confirm/skip") || strings.Contains(page, `value="discard"`) ||
			strings.Contains(page, "verb=discard") || strings.Contains(page, "/actions/skip")
	}
	complete, withoutDiscarded := consoleOf("CANCELED"), consoleOf("")
	for path, want := range map[string]bool{
		"/event?id=1": false, "/tasks?state=publishing": false, "/confirm/skip?subject=1": false,
		"/event?id=2": true, "/event?id=3": true, "/tasks?state=pending": true, "/tasks": true, "/failures": true, "/operations/new": true,
	} {
		if got := offersCancel(complete, path); got != want {
			t.Errorf("%s offers to cancel: %t", path, got)
		}
		if offersCancel(withoutDiscarded, path) {
			t.Errorf("%s offers to cancel without a status value for that", path)
		}
	}
}

func TestConsoleWithOnlyTasksAndNoWorker(t *testing.T) {
	t.Parallel()
	outbox := newLiveOutbox(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db"))
	must(outbox.db.Exec(`insert into outbox_tasks (task_type) values ('mail'), ('mail'), ('mail')`))
	h := newHandler(Config{Sources: []Source{SourceOf(outbox.tasks)}})
	for _, path := range []string{"/", "/destinations", "/tasks"} {
		wantNone(t, request{line: "GET " + path}.want(t, h, http.StatusOK, "Queued <b>3</b>").Body.String(), "Events")
	}
}

func TestConsolePagesThroughTheCleanupHistory(t *testing.T) {
	t.Parallel()
	s := failedOutbox(t, true, order("1", "{}"))
	db, long := s.Config().DB, strings.Repeat("cause ", 100)+"and its fix"
	must(db.Exec(`insert into outbox_cleanup_jobs (job, epoch) values ('outbox_events', 11)`))
	for run := 1; run <= 11; run++ {
		must(db.Exec(`insert into outbox_cleanup_runs (job, epoch, owner, is_manual, is_resumed, started_at, finished_at, outcome, error)
			values ('outbox_events', ?, 'relay', 0, 0, 1, 2, 'failed', ?)`, run, fmt.Sprintf("run %d: %s", run, long)))
	}
	h := newHandler(Config{Sources: []Source{SourceOf(s)}, Access: access.Config{Authenticate: func(*http.Request) (access.Principal, bool) {
		return access.Principal{Name: "admin", Role: access.Admin, Payloads: true}, true
	}}})
	wantNone(t, request{line: "GET /retention"}.want(t, h, http.StatusOK, `href="/retention?runs=2"`).Body.String(), "run 1: ")
	wantNone(t, request{line: "GET /retention?runs=2"}.want(t, h, http.StatusOK, "run 1: "+long).Body.String(), "run 2: ", "Older runs")
	request{line: "GET /retention?runs=x"}.want(t, h, http.StatusBadRequest, "expected the ID of a run")
}
