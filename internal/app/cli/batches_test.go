package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

const followerID = "0190a1b2-0000-7000-8000-000000000001"

// onTaskDatabases passes a function that adds the selection of the task table to a command.
func onTaskDatabases(t *testing.T, test func(t *testing.T, r *retentionDB, on func(...string) []string)) {
	t.Helper()
	onRetentionKinds(t, testkit.Variants(t, "postgres", "mysql", "mariadb", "sqlite"), func(t *testing.T, r *retentionDB) {
		r.migrate(t, "tasks", "ops")
		test(t, r, func(args ...string) []string { return append(args, "--db", r.owner, "--tasks") })
	})
}

// commandIn returns the arguments of the first command in a text that begins with a word, as a shell reads them.
func commandIn(t *testing.T, text, word, dsn string) []string {
	t.Helper()
	line := regexp.MustCompile(`outrider (` + word + ` .*?) --db `).FindStringSubmatch(text)
	if line == nil {
		t.Fatalf("no command %s with --db in:\n%s", word, text)
	}
	words, err := exec.CommandContext(t.Context(), "bash", "-c", `printf '%s\0' `+line[1]).Output()
	if err != nil {
		t.Fatal(err)
	}
	return append(strings.Split(strings.TrimSuffix(string(words), "\x00"), "\x00"), "--db", dsn, "--tasks")
}

func TestStuckBatchIsExplainedAndSkipped(t *testing.T) {
	onTaskDatabases(t, func(t *testing.T, r *retentionDB, on func(...string) []string) {
		const name = `a  "b", it's; *`
		quoted := strings.ReplaceAll(name, "'", "''")
		r.exec(t, `insert into outbox_task_batches (name, task_id, task_type) values ('`+quoted+`', '`+followerID+`', 'Merge')`)
		r.exec(t, strings.ReplaceAll(`insert into outbox_tasks (task_type, status, batch) values
			('Chunk', 'DONE', 'B'), ('Chunk', 'FAILED', 'B'), ('Chunk', 'PENDING', 'B'), ('Other', 'FAILED', null)`, "'B'", "'"+quoted+"'"))

		wantTexts(t, mustRun(t, on("show", "1")...), "1 of 3 completed, 1 pending, 1 failed", "Merge "+followerID)
		wantTexts(t, mustRun(t, on("explain", "2", "--output", "json")...), `"waits_for": "pending"`)
		for _, command := range []string{"show", "explain"} {
			wantTexts(t, mustRun(t, command, followerID, "--db", r.owner), "is enqueued when its batch ends", "it waits for 1 pending and 1 failed")
		}
		for _, command := range []string{"retry", "skip"} {
			wantFailure(t, exitFailed, "is not enqueued yet; it follows batch", command, followerID, "--db", r.owner)
		}
		wantFailure(t, exitFailed, "has pending or running members", on("skip", "--batch", name)...)
		wantFailure(t, exitFailed, `batch "none" not found`, on("explain", "--batch", "none")...)
		wantFindings(t, "-batch-stuck", on()...)
		members := mustRun(t, commandIn(t, mustRun(t, on("explain", "--batch", name)...), "list", r.owner)...)
		if strings.Count(members, "Chunk") != 3 || strings.Contains(members, "Other") {
			t.Errorf("the members are:\n%s", members)
		}

		mustRun(t, on("skip", "3")...)
		wantFindings(t, "batch-stuck", on()...)
		status := mustRun(t, on("status")...)
		wantTexts(t, status, "is stuck, because it waits for failed members", "OPEN BATCH")
		wantTexts(t, mustRun(t, append(commandIn(t, status[strings.Index(status, "is stuck"):], "redrive", r.owner), "--output", "json")...), `"events": 1,`)
		skip := commandIn(t, status, "skip", r.owner)
		wantTexts(t, mustRun(t, skip...), "completed without 1 failed and 1 canceled members")
		wantFailure(t, exitFailed, "it has ended", skip...)
		r.wantCount(t, "outbox_tasks where task_type = 'Merge' and status = 'PENDING'", 1)
		r.wantCount(t, "outbox_audit where action = 'batch.skip'", 1)
		wantFindings(t, "-batch-stuck", on()...)
	})
}

func TestRedriveAccountsForFailureTasks(t *testing.T) {
	onTaskDatabases(t, func(t *testing.T, r *retentionDB, on func(...string) []string) {
		// Rows 1 to 5 have failed. Rows 6 to 9 are the failure tasks of the first four.
		id := func(row int) string { return fmt.Sprintf("0190a1b2-0000-7000-8000-%012d", row) }
		for row := 1; row <= 5; row++ {
			value := "'" + id(row) + "'"
			if r.dialect == "mysql" {
				value = "unhex(replace(" + value + ", '-', ''))"
			}
			r.exec(t, `insert into outbox_tasks (task_id, task_type, status, failure_enqueued) values (`+value+`, 'Charge', 'FAILED', true)`)
		}
		for i, values := range []string{`'PENDING', 0, '%s', null`, `'RUNNING', 1, '%s', null`, `'FAILED', 1, null, '%s'`, `'DONE', 1, '%s', null`} {
			r.exec(t, `insert into outbox_tasks (task_type, failure, status, attempts, unique_key, failed_key) values ('Charge.failed', '{"error":"secret"}', `+fmt.Sprintf(values, id(i+1))+`)`)
		}
		shown := mustRun(t, on("show", "4")...) + mustRun(t, on("explain", "9")...) + mustRun(t, on("show", "9", "--output", "json")...)
		if wantTexts(t, shown, "row 9, completed", "failure task of task "+id(4), `"failure_of": "`+id(4)); strings.Contains(shown, "secret") {
			t.Errorf("the unmasked error is shown:\n%s", shown)
		}
		wantTexts(t, mustRun(t, on("redrive", "--all", "--dry-run")...),
			"Its failure handler has run", "its failure handler is running", "it is the failure task of a selected task", "Its failure handler has not run")
		wantFailure(t, exitFailed, "its failure handler is running", on("retry", "2")...)
		for _, row := range []string{"4", "5"} {
			wantFailure(t, exitOK, "Its failure handler has run", on("retry", row)...)
		}
		wantTexts(t, mustRun(t, on("retry", "--all", "--yes")...), "2 tasks: due now")
		r.wantCount(t, "outbox_tasks where status = 'PENDING' and id in (1, 3, 4, 5) or status = 'FAILED' and id = 2 or status = 'DISCARDED' and id in (6, 8)", 7)
	})
}

func TestBatchesNeedTheirGrant(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "mysql", func(t *testing.T, g *grantedDB) {
		const grant = "outrider migrate grants --with batches"
		as := func(role grants.Role, command string) []string {
			return append(strings.Fields(command), "--tasks", "--db", g.dsn(role))
		}
		g.migrate(t, "all")
		g.apply([]string{"--db", g.owner, "--with", "ops,tasks"}, grants.Viewer, grants.Operator)
		if out := mustRun(t, as(grants.Viewer, "status")...); strings.Contains(out, grant) {
			t.Errorf("status mentions batches, which are not in use:\n%s", out)
		}
		g.exec(t, `insert into outbox_task_batches (name, task_type) values ('a', 'Merge')`)
		g.exec(t, `insert into outbox_tasks (task_type, status, batch) values ('Chunk', 'FAILED', 'a')`)
		for _, command := range []string{"status", "show 1", "explain 1"} {
			wantTexts(t, mustRun(t, as(grants.Viewer, command)...), grant)
		}
		wantTexts(t, mustRun(t, as(grants.Viewer, "list --where batch:a")...), "Chunk")
		wantFailure(t, exitFailed, grant, as(grants.Operator, "skip --batch a")...)

		g.apply([]string{"--db", g.owner, "--with", "ops,tasks,batches"}, grants.Viewer, grants.Operator)
		wantTexts(t, mustRun(t, as(grants.Viewer, "status")...), `batch "a" is stuck`)
		mustRun(t, as(grants.Operator, "skip --batch a")...)
		g.wantCount(t, "outbox_tasks where task_type = 'Merge'", 1)
	})
}

func TestMissingFailureHandlerIsReported(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "postgres")
	r.migrate(t, "tasks", "ops")
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Outrider-Probe", "1")
		fmt.Fprint(w, "Charge\nCharge.failed\n")
	}))
	t.Cleanup(app.Close)
	file := func(onFailed bool) string {
		return writeConfig(t, fmt.Sprintf(`listen: 127.0.0.1:0
sources: [{name: shop, postgres: {dsn: %q}}]
workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, types: [{name: Charge, on_failed: %t}]}]`, r.owner, app.URL, onFailed))
	}
	wantFindings(t, "failure-handler-missing", "-c", file(false))
	wantFindings(t, "-failure-handler-missing", "-c", file(true))

	defer startRetentionRelay(t, file(true)).stop(t)
	defer startRetentionRelay(t, file(false)).stop(t)
	testkit.Until(t, "status names the worker", func() bool {
		return strings.Contains(mustRun(t, "status", "--tasks", "--db", r.owner), "type Charge has on_failed in ")
	})
	wantFindings(t, "-relays-differ", "--tasks", "--db", r.owner)

	r.exec(t, `insert into outbox_tasks (task_type, status) values ('Charge', 'FAILED'), ('Mail', 'FAILED')`)
	r.exec(t, `insert into outbox_tasks (task_type, failure, unique_key, available_at) values ('Charge.failed', '{}', 'other', now() + '1h')`)
	explain := func(row string) string { return mustRun(t, "explain", row, "--tasks", "--db", r.owner) }
	wantTexts(t, explain("1"), "It has no failure task")
	if out := explain("2"); strings.Contains(out, "failure task") {
		t.Errorf("a type without a failure handler:\n%s", out)
	}
	wantTexts(t, explain("3"), "may still be running", "Only if you know that this handler has ended")
}
