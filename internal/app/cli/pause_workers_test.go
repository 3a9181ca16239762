package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// workersFile returns a configuration whose workers complete every task. Each element of workers has the keys of one.
func workersFile(t *testing.T, r *retentionDB, workers ...string) string {
	t.Helper()
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(endpoint.Close)
	text := fmt.Sprintf("listen: 127.0.0.1:0\nadmin: {listen: '127.0.0.1:0'}\nsources: [{name: shop, sqlite: {path: %q}}]\nworkers:\n", strings.TrimPrefix(r.owner, "sqlite:"))
	for _, keys := range workers {
		text += fmt.Sprintf("- {url: %q, http: {allow: [127.0.0.1/32]}, poll: 100ms, %s}\n", endpoint.URL, keys)
	}
	return writeConfig(t, text)
}

func TestPauseOfTheWorkerThatNamesTheQueue(t *testing.T) {
	t.Parallel()
	const mail, reports = "name: mail, types: [SendMail]", "name: reports, types: [Report]"
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "tasks", "ops")
	first := startRetentionRelay(t, workersFile(t, r, mail))
	testkit.Until(t, "the queue's name", func() bool { return r.count(t, "outbox_task_sources where destination = 'mail'") == 1 })
	first.stop(t)
	file := workersFile(t, r, mail, reports)
	console := startServer(t, "run", "-c", file)
	waitForReports := func(n int) {
		testkit.Until(t, "the workers' reports", func() bool { return r.count(t, "(select distinct recorder from outbox_samples where tier = 2)") == n })
	}
	waitForReports(1)

	out := mustRun(t, "pause", "mail", "-c", file)
	if wantAll(t, out, "worker mail paused", "worker reports is not paused"); strings.Contains(out, "warning") {
		t.Errorf("a confirmed pause has a warning:\n%s", out)
	}
	r.exec(t, "insert into outbox_tasks (task_type, available_at) values ('SendMail', null), ('Report', 4e15)")
	_, status, _ := runWithInput(t, "", "status", "-c", file)
	wantAll(t, status, "worker reports is not paused")
	wantAll(t, mustRun(t, "explain", "1", "-c", file), "was paused")
	if out := mustRun(t, "explain", "2", "-c", file); strings.Contains(out, "was paused") {
		t.Errorf("a task of the other worker is explained by the pause:\n%s", out)
	}
	if _, page := get(t, console+"/"); strings.Contains(page, ">Paused<") {
		t.Error("the overview shows the whole backlog as paused")
	}
	wantAll(t, mustRun(t, "pause", "reports", "--tasks", "--db", r.owner), "worker reports paused")
	mustRun(t, "resume", "reports", "--tasks", "--db", r.owner)

	startServer(t, "run", "-c", workersFile(t, r, reports))
	waitForReports(2)
	if out := mustRun(t, "pause", "mail", "-c", file); strings.Contains(out, "covers") || strings.Contains(out, "warning") {
		t.Errorf("the pause of mail concerns a process without that worker:\n%s", out)
	}

	// The pause is resumed and repeated as 0.10.0 does it. In a process without the worker mail, it then stands for all workers.
	r.exec(t, "update outbox_pauses set paused_at = paused_at + 1000000 where table_name = 'outbox_tasks'")
	wantAll(t, mustRun(t, "pause", "mail", "-c", file), "the pause covers: mail, reports")
	wantAll(t, post(t, console+"/actions/pause", url.Values{"subject": {"mail"}}), "Partly paused", "in some processes")
}

func TestPauseOfAllWorkersNamesAnOlderProcess(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "tasks", "ops")
	wantFailure(t, exitUsage, "--all-workers cannot be used with a name", "pause", "mail", "--all-workers", "--db", r.owner)
	wantAll(t, mustRun(t, "pause", "--all-workers", "--db", r.owner), "every worker is marked as paused", "outrider resume --all-workers")
	r.exec(t, `insert into outbox_samples (table_name, tier, sampled_at, recorder, measurements) select table_name, 2, paused_at, 1,
		'{"name":"old","worker":true,"serves":["tasks","mail"],"applied":{"*":' || paused_at || '}}' from outbox_pauses`)
	_, status, _ := runWithInput(t, "", "status", "--tasks", "--db", r.owner)
	wantAll(t, status, "worker mail is not paused", "its release ignores the pause of all workers")
}

func TestConsolePausesAllWorkersWhileNoneRuns(t *testing.T) {
	t.Parallel()
	const mail, reports = "name: mail, types: [SendMail]", "name: reports, types: [Report]"
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "tasks", "ops")
	first := startRetentionRelay(t, workersFile(t, r, mail))
	testkit.Until(t, "the queue's name", func() bool { return r.count(t, "outbox_task_sources where destination = 'mail'") == 1 })
	first.stop(t)
	alone := startServer(t, "console", "--db", r.owner, "--listen", "127.0.0.1:0")
	_, page := get(t, alone+"/destinations?tasks=1")
	if wantAll(t, page, "All tasks", "Pause all"); strings.Contains(page, "subject=mail") {
		t.Error("the console offers a pause of the queue's name")
	}
	_, page = get(t, alone+"/confirm/pause?tasks=1&subject=*")
	wantAll(t, page, "All workers", "outrider pause --all-workers")
	wantAll(t, post(t, alone+"/actions/pause?tasks=1", url.Values{"subject": {"*"}}), "Resume all")

	r.exec(t, "insert into outbox_tasks (task_type) values ('SendMail'), ('Report')")
	file := workersFile(t, r, mail, reports)
	console := startServer(t, "run", "-c", file)
	testkit.Until(t, "the confirmation", func() bool { return strings.Contains(mustRun(t, "pause", "--all-workers", "-c", file), "confirmed by") })
	wantAll(t, mustRun(t, "explain", "2", "-c", file), "Every worker was paused")
	r.wantCount(t, "outbox_tasks where status = 'PENDING' and attempts = 0", 2)

	mustRun(t, "pause", "mail", "-c", file)
	wantAll(t, post(t, console+"/actions/resume", url.Values{"subject": {"*"}}), "Still paused: worker mail.")
	testkit.Until(t, "the report is done", func() bool { return r.count(t, "outbox_tasks where status = 'DONE'") == 1 })
	_, page = get(t, console+"/event?id=2")
	wantAll(t, page, "<h3>Worker reports</h3>")
	_, page = get(t, console+"/relays")
	wantAll(t, page, "<b>mail</b>", "<b>reports</b>", ">Paused<")
}

func TestRunNowNamesTheLimitThatRemains(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "tasks", "ops")
	r.exec(t, "insert into outbox_tasks (task_type, group_key) values ('SendMail', 'acme'), ('SendMail', 'acme')")
	console := startServer(t, "run", "-c", workersFile(t, r, "name: mail, types: [{name: SendMail, group_rate: 1/h}]"))
	testkit.Until(t, "the limit on the confirmation page", func() bool {
		_, page := get(t, console+"/confirm/retry?subject=2")
		return strings.Contains(page, "It will still wait.") && strings.Contains(page, "group_rate")
	})
	_, notice, _ := strings.Cut(post(t, console+"/actions/retry", url.Values{"subject": {"2"}}), `<div class="banner warn" role="status">`)
	notice, _, _ = strings.Cut(notice, "</div>")
	wantAll(t, notice, "It still waits.", "group_rate")
}
