package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// workerSetup is an empty database and an application that responds with a given status.
type workerSetup struct {
	retentionDB
	file, text string
	status     atomic.Int32
}

// newWorkerSetup writes a configuration with more keys for the source and for the top level.
func newWorkerSetup(t *testing.T, dsn, source, top string) *workerSetup {
	t.Helper()
	s := &workerSetup{}
	s.connect(t, dsn)
	s.status.Store(http.StatusOK)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3000")
		w.WriteHeader(int(s.status.Load()))
	}))
	t.Cleanup(app.Close)
	kind, path, _ := strings.Cut(dsn, ":")
	database := fmt.Sprintf("%s: {dsn: %q}", kind, dsn)
	if kind == "sqlite" {
		database = fmt.Sprintf("sqlite: {path: %q}", path)
	}
	_, token := adminToken(t)
	s.text = fmt.Sprintf(`listen: 127.0.0.1:0
metrics: {database_every: 1s, sample_every: 1s}
admin: {listen: "127.0.0.1:0", %s}
sources: [{name: shop, %s, retention: {every: 1s, busy_percent: 100, max_latency: unlimited, tasks: {done: 1s}}, %s}]
workers: [{name: classify, url: %q, http: {allow: [127.0.0.1/32]}, sla: {max_age: 7h}}]
%s`, token, database, source, app.URL, top)
	s.file = writeConfig(t, s.text)
	return s
}

func (s *workerSetup) expect(t *testing.T, command, want string) {
	t.Helper()
	if got := call(t, nil, append(strings.Fields(command), "-c", s.file)...); !strings.Contains(got, want) || strings.Contains(got, "relay is running") {
		t.Errorf("%s: want %q and no missing relay in:\n%s", command, want, got)
	}
}

func (s *workerSetup) await(t *testing.T, from string, want int) {
	t.Helper()
	testkit.Until(t, from, func() bool { return s.count(t, from) == want })
}

// operate takes one task through a failure, a pause, a reload, a retry and retention.
func (s *workerSetup) operate(t *testing.T, table, insert, row string) {
	t.Helper()
	wantFailure(t, exitFailed, "migrate up", "run", "-c", s.file)
	s.expect(t, "config validate", "worker classify")
	s.expect(t, "migrate up", "outrider run")
	s.expect(t, "migrate status", "(latest)")
	s.exec(t, insert)
	s.expect(t, "status", "no worker has polled")
	s.status.Store(http.StatusUnprocessableEntity)
	p := startRetentionRelay(t, s.file)
	server := regexp.MustCompile(consoleAnnouncement).FindStringSubmatch(p.said())[1]
	p.waitForMetric(t, "failed_events", 1)
	p.waitForMetric(t, "tasks_total", 1)
	p.waitForMetric(t, "sla_max_age_seconds", 7*3600)
	for command, want := range map[string]string{"status": "WORKERS", "list": "TASK", "list --tasks": "Failed", "show " + row: "422",
		"failures": "refused", "explain " + row: "Failed", "doctor --format json": "worker classify"} {
		s.expect(t, command, want)
	}
	s.expect(t, "pause classify", "worker classify paused")
	mustRun(t, "reload", "--server", server)
	s.status.Store(http.StatusTooManyRequests)
	s.expect(t, "retry "+row, "1 task")
	p.waitForMetric(t, "pending_events", 1)
	if code, body := get(t, p.url+"/readyz"); code != http.StatusOK || !strings.Contains(body, "classify is paused") || p.metric(t, "tasks_total") != 0 {
		t.Errorf("the pause did not survive the reload: %d %s", code, body)
	}
	mustRun(t, "resume", "classify", "--server", server)
	p.waitForMetric(t, "tasks_total", 1)
	if table != "outbox_tasks" {
		s.wantCount(t, table+" where attempt_count = 0 and attempted_at > now() + interval 40 minute", 1)
	}
	s.status.Store(http.StatusOK)
	s.expect(t, "retry "+row, "1 task") // ends the deferral
	s.await(t, table, 0)
	p.stop(t)
	if s.count(t, "outbox_samples where tier = 0") == 0 {
		t.Error("there are no samples for charts")
	}
	s.checkConsole(t)
}

func (s *workerSetup) checkConsole(t *testing.T) {
	t.Helper()
	withoutAdmin := writeConfig(t, strings.Replace(s.text, "admin:", "# admin:", 1))
	server := startServer(t, "console", "-c", withoutAdmin, "--listen", "127.0.0.1:0")
	for page, want := range map[string]string{"/": "classify", "/tasks": "Tasks", "/destinations": "classify", "/api/v1/series": `"published":1,`, "/api/v1/status": "classify"} {
		if code, body := get(t, server+page); code != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s: status %d:\n%s", page, code, body)
		}
	}
}

const insertTask = `insert into outbox_tasks (task_type) values ('Classify')`

func emptySQLite(t testing.TB) string {
	t.Helper()
	return "sqlite:" + filepath.Join(t.TempDir(), "shop.db")
}

func TestWorkersOnTaskTable(t *testing.T) {
	t.Parallel()
	for _, name := range testkit.Variants(t, "postgres", "mysql", "sqlite") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newWorkerSetup(t, emptyDatabases[name](t), "", "").operate(t, "outbox_tasks", insertTask, "1")
		})
	}
}

func TestWorkersOnAdoptedTable(t *testing.T) {
	t.Parallel()
	const table, id = "website_category_classification_outbox", "01900000-0000-7000-8000-000000000001"
	s := newWorkerSetup(t, testdb.MySQL(t), `table: {name: `+table+`, order: [created_at], aggregate_id: website_id, created_at: created_at, `+
		`status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED}, attempts: attempt_count, attempts_count: claims, `+
		`error: last_error_message, claimed_at: attempted_at, version: version}`, "")
	testdb.Script(t, s.db, "../../../examples/adopted/websites/mysql.sql")
	s.operate(t, table, `insert into `+table+` values (uuid_to_bin('`+id+`'), uuid_to_bin(uuid()), 'PENDING', 0, null, null, now(), 0)`, id)
}

func TestWorkersWithDestinations(t *testing.T) {
	t.Parallel()
	dsn := emptySQLite(t)
	s := newWorkerSetup(t, dsn, "", fmt.Sprintf("destinations: [{name: orders, log: {file: %q}, from: earliest}]", os.DevNull))
	mustRun(t, "migrate", "up", "--db", dsn)
	s.expect(t, "migrate status", "no task table")
	s.expect(t, "migrate up", "applied")
	enqueue(t, dsn, 3)
	s.exec(t, insertTask)
	p := startRetentionRelay(t, s.file)
	p.waitForMetric(t, "events_total", 4)
	s.await(t, "outbox_tasks", 0)
	s.expect(t, "status", "source shop.tasks")
	s.expect(t, "doctor --format json", "worker classify")
	s.expect(t, "pause classify", "worker classify paused")
	p.wait(t, `(worker paused)`)
	p.stop(t)
}

func TestWorkersAreOptionalForTaskRetention(t *testing.T) {
	t.Parallel()
	s := newWorkerSetup(t, emptySQLite(t), "", "")
	s.file = writeConfig(t, strings.Replace(s.text, "workers:", "# workers:", 1))
	s.expect(t, "migrate up", "applied")
	s.exec(t, `insert into outbox_tasks (task_type, status, done_at) values ('A', 'DONE', 1), ('A', 'PENDING', null)`)
	p := startRetentionRelay(t, s.file)
	s.await(t, "outbox_tasks", 1)
	p.stop(t)
	s.wantCount(t, "outbox_task_sources", 0) // the name is left to the Go workers
}
