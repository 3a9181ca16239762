package cli

import (
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// The commands of operators speak of tasks, too.
func TestTasks(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	if got := mustRun(t, "migrate", "status", "--tasks", "--db", "sqlite:"+path); !strings.Contains(got, "(latest)") {
		t.Errorf("migrate status says %s", got)
	}
	_, err := db.Exec(`insert into outbox_tasks (task_type, payload, status, attempts, error) values
		('mail', '"a"', 'PENDING', 0, null), ('mail', '"b"', 'FAILED', 5, 'other: busy'), ('mail', '"c"', 'FAILED', 5, 'refused: no'), ('mail', '"d"', 'DONE', 1, null)`)
	if err != nil {
		t.Fatal(err)
	}
	if got := mustRun(t, "status", "--tasks", "--db", "sqlite:"+path); !strings.Contains(got, "no worker") {
		t.Errorf("before there was one, status says %s", got)
	}
	lookForTasks(t, path)
	on := []string{"--tasks", "--db", "sqlite:" + path}
	for _, command := range []struct {
		args []string
		want string
	}{
		{[]string{"status"}, "FAILED"},
		{[]string{"list", "--state", "failed"}, "TASK"},
		{[]string{"show", "2"}, "busy"},
		{[]string{"retry", "2"}, "1 task: "},
		{[]string{"skip", "3"}, "1 task: "},
	} {
		if got := mustRun(t, append(command.args, on...)...); !strings.Contains(got, command.want) {
			t.Errorf("%v says\n%s", command.args, got)
		}
	}
	var states string
	if err := db.QueryRow(`select group_concat(status || attempts) from (select * from outbox_tasks order by id)`).Scan(&states); err != nil || states != "PENDING0,PENDING0,DISCARDED5,DONE1" {
		t.Errorf("the tasks are %s: %v", states, err)
	}
}

func TestRunningTask(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	lookForTasks(t, path)
	_, err := db.Exec(`insert into outbox_tasks (task_type, status, attempts, max_attempts, worker, group_key, claimed_at, errors)
		values ('mail', 'RUNNING', 2, 5, 'web-1/7', 'acme', ?, '{"attempt":1,"class":"other","error":"busy\u001b[2J\n\tat main"}')`, time.Now().UnixMicro())
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{
		{"list --state running", "Running  2"},
		{"explain 1", "Worker web-1/7 has claimed it for attempt 2 of 5"},
		{"show 1", "attempt 1 failed (other):\n    busy\ufffd[2J\n    \tat main\n"},
		{"skip 1", "1 task: cancel requested"},
		{"skip 1 -o json", `"cancel_requested": 1`},
		{"show 1", "workers: Cancel requested"},
		{"list -o json", `"state": "PUBLISHING"`},
	} {
		if got := mustRun(t, append(strings.Fields(step[0]), "--tasks", "--db", "sqlite:"+path)...); !strings.Contains(got, step[1]) {
			t.Errorf("%s does not print %q:\n%s", step[0], step[1], got)
		}
	}
}

func TestStatusListsRecurringTasks(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	last := time.Now().Add(-170 * time.Hour)
	inspect.WriteStatus(&out, ops.SourceStatus{Tasks: true, Destinations: []ops.DestinationStatus{{Name: "workers", Schedules: []ops.RecurringTask{{
		ScheduleStatus: store.ScheduleStatus{Name: "digest", Type: "mail", Rule: "1h", LastAt: last, LastTask: "7", NextAt: last.Add(time.Hour)}, Overdue: true,
	}}}}})
	const want = "digest mail 1h 7d02h ago 7 0 7d01h ago (overdue)"
	if got := strings.Join(strings.Fields(out.String()), " "); !strings.HasSuffix(got, want) {
		t.Errorf("status prints:\n%s", &out)
	}
}

// All FAILED tasks are retried at once, also before a worker has run.
func TestRetryAllTasks(t *testing.T) {
	t.Parallel()
	for _, ran := range []bool{true, false} {
		path, db := withTasks(t)
		if _, err := db.Exec(`insert into outbox_tasks (task_type, status, attempts) values ('mail', 'FAILED', 5), ('mail', 'FAILED', 5)`); err != nil {
			t.Fatal(err)
		}
		if ran {
			lookForTasks(t, path)
		}
		if got := mustRun(t, "retry", "--all", "--yes", "--tasks", "--db", "sqlite:"+path); !strings.Contains(got, "2 tasks") {
			t.Errorf("worker has run: %v; retry --all --yes says\n%s", ran, got)
		}
	}
}

// withTasks is a file with the table of tasks.
func withTasks(t *testing.T) (path string, db *sql.DB) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--set", "tasks", "--db", "sqlite:"+path)
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(10000)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return path, db
}

// lookForTasks is what a worker does first.
func lookForTasks(t *testing.T, path string) {
	t.Helper()
	st, err := sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: path}, rowstore.OutboxTasks)
	if err != nil {
		t.Fatal(err)
	}
	_, err = st.Tasks(t.Context(), "workers", time.Minute)
	if err := errors.Join(err, st.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestFailedTaskShowsItsUniqueKey(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	mustRun(t, "migrate", "up", "--set", "ops", "--db", "sqlite:"+path)
	lookForTasks(t, path)
	_, err := db.Exec(`insert into outbox_tasks (task_type, unique_key, status, attempts, error) values
		('Sync', 'acme', 'FAILED', 3, ?1), ('Sync', null, 'FAILED', 3, ?1)`, "unreachable: connection lost before the response: EOF")
	if err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string { return mustRun(t, append(args, "--db", "sqlite:"+path, "--tasks")...) }
	wantTexts(t, run("status"), "2 Sync tasks have failed (1 holds a unique key, so new tasks with it are dropped)", "one at a time")
	wantTexts(t, run("failures"), "a task may crash", "outrider retry 1 ")
	wantTexts(t, run("redrive", "--where", "key:acme", "--dry-run"), "  acme  ")
	for _, selection := range [][]string{{"--key", "acme"}, {"--where", "key:acme"}, {"--where", "key:ac*"}, {"--key", "acme", "--reverse"}} {
		if out := run(append([]string{"list"}, selection...)...); !strings.Contains(out, "  acme  ") || strings.Count(out, "Sync") != 1 {
			t.Errorf("list %v:\n%s", selection, out)
		}
	}
	if out := run("list"); strings.Contains(out, "unordered") {
		t.Errorf("a task is shown like an event:\n%s", out)
	}
}
