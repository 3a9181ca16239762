package cli

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestValidateShowsSchedules(t *testing.T) {
	t.Parallel()
	file := writeConfig(t, fmt.Sprintf(`sources: [{name: s, sqlite: {path: %q}}]
workers:
  - name: w
    url: https://example.com/tasks
    schedules:
      - {type: Quartz, cron: "0 0 9 ? * 2", zone: Asia/Seoul}
      - {type: Hourly, cron: "0 0/60 * * * ?"}
      - {type: Disabled, cron: "-", zone: Asia/Seoul}`, filepath.Join(t.TempDir(), "shop.db")))
	out := mustRun(t, "config", "validate", "-c", file)
	wantTexts(t, out, "schedule Disabled: off\n", "schedule Hourly: 0 0/60 * * * ? (UTC)\n    next runs: ", `workers[0].schedules[0].cron: `, `write "0 0 9 ? * MON"`)
	if !regexp.MustCompile(`next runs: (Tue \S+ 09:00:00 KST(, )?){3}\n`).MatchString(out) || len(regexp.MustCompile(`warning:`).FindAllString(out, -1)) != 1 {
		t.Errorf("want three Tuesdays and one warning:\n%s", out)
	}
}

func TestScheduleCommands(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	mustRun(t, "migrate", "up", "--set", "ops", "--db", "sqlite:"+path)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("Outrider-Probe", "1"); r.Header.Get("Outrider-Probe") == "schedules" {
			fmt.Fprint(w, `{"schedules": [{"type": "Invalid", "cron": "0 3"}, {"type": "Disabled", "cron": "-", "zone": "Asia/Seoul"}, {"type": "Amazon", "cron": "0 3 1 2 ? *"}]}`)
		} else if r.Header.Get("Outrider-Type") == "Failing" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer endpoint.Close()
	_, access := adminToken(t)
	file := writeConfig(t, fmt.Sprintf(`listen: 127.0.0.1:0
admin: {listen: "127.0.0.1:0", %s}
metrics: {database_every: 1s}
sources: [{name: s, sqlite: {path: %q}}]
workers:
  - {name: w, url: %q, http: {allow: [127.0.0.1/32]}, retry_delay: 1h, endpoint_schedules: true,
     schedules: [{name: "a/b c", type: Report, cron: "0 0 29 2 *"}, {type: Failing, every: 1s}]}`, access, path, endpoint.URL))
	p := startRetentionRelay(t, file)
	logged := func(pattern string) []string { return regexp.MustCompile(pattern).FindStringSubmatch(p.said()) }
	for _, pattern := range []string{`schedule="a/b c" .*next_runs="\w+ \d+-02-29 00:00:00 UTC`, `EventBridge.*schedule=Amazon`, `are skipped until .*schedule=Failing`} {
		testkit.Until(t, "the log has "+pattern, func() bool { return logged(pattern) != nil })
	}
	testkit.Until(t, "the gauges", func() bool { return p.metric(t, "failing_schedules") == 1 && p.metric(t, "skipping_schedules") == 1 })

	for _, on := range [][]string{{"-c", file}, {"--server", logged(consoleAnnouncement)[1]}} {
		run := func(args ...string) string { return mustRun(t, append(args, on...)...) }
		wantTexts(t, run("pause", "--schedule", "a/b c", "--reason", "month end"), "schedule a/b c paused", "workers read the pause")
		wantTexts(t, run("status"), "none; paused", "(month end)", "resume --schedule 'a/b c'", "none; off", "skipped unless", "Failing has skipped its occurrences for")
		wantTexts(t, run("retry", "--schedule", "a/b c"), "is enqueued")
		testkit.Until(t, "the task runs", func() bool { return countTasks(t, db, `task_type = 'Report' and status <> 'DONE'`) == 0 })
		wantTexts(t, run("resume", "--schedule", "a/b c"), "schedule a/b c resumed")
		wantTexts(t, run("audit", "list"), "schedule.pause", "schedule.start", "schedule.resume", "schedule a/b c")
		wantFailure(t, exitFailed, "is unfinished", append([]string{"retry", "--schedule", "Failing"}, on...)...)
		wantFailure(t, exitFailed, `schedule "w" not found`, append([]string{"pause", "--schedule", "w"}, on...)...)
	}
	if n := countTasks(t, db, `task_type = 'Report'`); n != 2 {
		t.Errorf("%d tasks after two starts", n)
	}
	wantFailure(t, exitUsage, "--schedule NAME", "pause", "-c", file)
	wantFailure(t, exitUsage, "cannot be used", "resume", "w", "--schedule", "Failing", "-c", file)
	wantFailure(t, exitUsage, "cannot be used", "retry", "--all", "--schedule", "Failing", "-c", file)
	p.stop(t)
}

func countTasks(t *testing.T, db *sql.DB, where string) (n int) {
	t.Helper()
	if err := db.QueryRow(`select count(*) from outbox_tasks where ` + where).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestScheduleWithoutItsGrantIsFailing(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "postgres", func(t *testing.T, g *grantedDB) {
		g.migrate(t, "tasks")
		g.apply([]string{"--db", g.owner, "--with", "tasks"}, grants.Worker)
		endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		defer endpoint.Close()
		p := startRetentionRelay(t, writeConfig(t, fmt.Sprintf(`listen: 127.0.0.1:0
metrics: {database_every: 1s}
sources: [{name: s, %s: {dsn: %q}}]
workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, schedules: [{type: A, every: 1h}, {type: B, cron: "-"}]}]`, g.dialect, g.dsn(grants.Worker), endpoint.URL)))
		testkit.Until(t, "the gauge", func() bool { return p.metric(t, "failing_schedules") == 1 })
		p.stop(t)
	})
}

func TestClonesShareOccurrenceIDs(t *testing.T) {
	t.Parallel()
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer endpoint.Close()
	first, firstDB := withTasks(t)
	second, secondDB := withTasks(t)
	lookForTasks(t, first)
	lookForTasks(t, second)
	const worker = `url: %[3]q, http: {allow: [127.0.0.1/32]}, schedules: [{type: A, every: 1h}]`
	file := writeConfig(t, fmt.Sprintf("sources: [{name: a, sqlite: {path: %[1]q}}, {name: b, sqlite: {path: %[2]q}}]\n"+
		"workers: [{name: a, source: a, "+worker+"}, {name: b, source: b, "+worker+"}]", first, second, endpoint.URL))
	wantFindings(t, "-ids-shared", "-c", file, "--source", "a")
	for _, db := range []*sql.DB{firstDB, secondDB} {
		if _, err := db.Exec(`update outbox_task_sources set number = 7`); err != nil {
			t.Fatal(err)
		}
	}
	wantFindings(t, "ids-shared", "-c", file, "--source", "a")
}

func TestUndeclaredScheduleIsInformation(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	lookForTasks(t, path)
	_, err := db.Exec(`insert into outbox_task_schedules (name, task_type, cron, declared_at) values ('Nightly', 'A', '@daily', 1), ('Ended', 'A', '-', 1)`)
	if err != nil {
		t.Fatal(err)
	}
	on := []string{"--db", "sqlite:" + path, "--tasks"}
	out := mustRun(t, append([]string{"status"}, on...)...)
	wantTexts(t, out, "recurring task Nightly does not run, because no running worker declares it", `the cron expression "-"`)
	if strings.Contains(out, "task Ended") || strings.Contains(mustRun(t, append([]string{"status", "-o", "json"}, on...)...), `"warnings"`) {
		t.Errorf("a schedule that is off has a finding, or the other one is a warning:\n%s", out)
	}
	wantFindings(t, "schedule-undeclared -schedule-failing -schedule-overdue", on...)
}

func TestScheduleThatIsOffNeedsNoTaskTable(t *testing.T) {
	t.Parallel()
	mustRun(t, "config", "validate", "-c", writeConfig(t, fmt.Sprintf(`sources:
  - {name: s, sqlite: {path: %q}, table: {name: jobs, type: kind, payload: body, claimed_at: claimed_at, attempts: n, status: {publishing: RUNNING, published: DONE, failed: FAILED}}}
workers: [{name: w, url: "https://example.com/tasks", schedules: [{type: A, cron: "-"}]}]`, filepath.Join(t.TempDir(), "shop.db"))))
}
