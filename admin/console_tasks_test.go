package admin

import (
	"context"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// recurringTasks adds a recurring task to the status of a task table.
type recurringTasks struct{ *rowstore.Store }

func (s recurringTasks) Status(ctx context.Context) (store.Status, error) {
	status, err := s.Store.Status(ctx)
	for i := range status.Destinations {
		status.Destinations[i].Schedules = []store.ScheduleStatus{{Name: "<nightly>", Type: "mail", Rule: "every 24h", NextAt: time.Now().Add(-time.Hour)}}
	}
	return status, err
}

// newTaskOperator has no worker. Tasks 1 and 2 are scheduled, 3 is running, 4 has completed and 5 has failed.
func newTaskOperator(t *testing.T) operator {
	t.Helper()
	outbox := newLiveOutbox(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db"))
	c := outbox.tasks.Config()
	tasks := c.Store.(*rowstore.Store)
	must(tasks.Tasks(t.Context(), "tasks", time.Minute))
	outbox.tasks = must(ops.NewService(ops.ServiceConfig{Store: recurringTasks{tasks}, Tasks: true, DB: c.DB, Dialect: c.Dialect, Logger: quiet}))
	must(c.DB.Exec(`insert into outbox_tasks (task_type, status, attempts, available_at, claimed_at, max_attempts, worker, errors) values
		('mail', 'PENDING', 0, ?1, null, null, null, null), ('mail', 'PENDING', 0, ?1, null, null, null, null),
		('mail', 'RUNNING', 2, null, ?2, 5, '<web>', '{"attempt":1,"class":"other","error":"<b>busy\nat main"}' || char(10) || '{'),
		('mail', 'DONE', 1, null, ?2, 5, 'web', null), ('mail', 'FAILED', 5, null, ?2, 5, 'web', null)`,
		time.Now().Add(150*time.Minute).UnixMicro(), time.Now().UnixMicro()))
	must(c.DB.Exec(`update outbox_tasks set group_key = '<acme>' where id = 1`))
	return operator{t, outbox, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()})}
}

func TestConsoleShowsTasks(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	// The overview omits the summary if its queries are slow.
	testkit.Until(o, "the summary of the tasks", func() bool { return strings.Contains(o.see("/", ""), "Tasks: 1 failed, 0 retrying") })
	for path, texts := range map[string][]string{
		"/?tasks=1":              {"Recurring tasks", "&lt;nightly&gt;", "every 24h", "Overdue"},
		"/tasks?state=published": {">Queued <b>0</b></a>", ">Scheduled <b>2</b></a>", ">Running <b>1</b></a>", ">Failed <b>1</b></a>", ">Canceled</a>", `<td data-label="Attempts">1</td>`},
		"/tasks?where=type:mail": {">Scheduled</a>", `UTC">in 2 h</time>`, "<code>&lt;acme&gt;</code></a>"},
		"/tasks":                 {"Recurring tasks", "/confirm/start-schedule?"},
		"/relays?tasks=1":        {"No worker has reported", `where=type%3Amail">1</a>`, "Not reported"},
		"/event?id=3&tasks=1":    {">Running<", "2 of 5", "&lt;web&gt;", "&lt;b&gt;busy\nat main</pre>", "Malformed lines"},
	} {
		for _, text := range texts {
			o.see(path, text)
		}
	}
	if found := regexp.MustCompile("PUBLISHING|still queued").FindString(o.see("/event?id=3&tasks=1", "")); found != "" {
		t.Errorf("the page of a running task has %q", found)
	}
}

func TestConsoleShowsWorkers(t *testing.T) {
	t.Parallel()
	outbox := newLiveOutbox(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db"))
	outbox.startWorker(t)
	for name, sources := range map[string][]Source{"only tasks": {SourceOf(outbox.tasks)}, "events and tasks": outbox.sources()} {
		o := operator{t, outbox, newHandler(Config{Sources: sources, Access: roleTokens()})}
		o.see("/relays", `where=type%3AExport">1</a>`)
		o.see("/relays", "4 at once per worker · rate of all types 100/s <")
		page := o.see("/relays", "2 at once per worker · 4 of all types · 1 per group · rate 100/m · ")
		if hasRelays := regexp.MustCompile("<h2>Relays|Lanes|No relay").MatchString(page); hasRelays != (len(sources) > 1) {
			t.Errorf("%s: the page has relays or lanes: %v", name, hasRelays)
		}
	}
	o := operator{t, outbox, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()})}
	page := o.see("/event?tasks=1&id=2", "no such &lt;file&gt;\n\tat Import.run\n\tat main</pre>")
	if n := strings.Count(page, "no such"); n != 1 || !strings.Contains(page, "Attempt 1 failed") || !strings.Contains(page, "Attempt 2 failed") {
		t.Errorf("the error of two attempts appears %d times:\n%s", n, page)
	}
}

func TestConsoleShowsRelaysIfWorkersAreUnreadable(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	testkit.Until(t, "a relay", func() bool { return len(must(o.events.Status(t.Context(), ops.StatusRequest{})).Relays) > 0 })
	must(o.tasks.Config().DB.Exec(`drop table outbox_tasks`))
	o.see("/relays", "<h2>Relays</h2>")
	o.see("/relays", `class="banner bad"`)
}

func TestConsoleShowsAnErrorOnce(t *testing.T) {
	t.Parallel()
	outbox, failing := newLiveOutbox(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db")), order("k", "{}")
	failing.Headers = map[string]string{"error": "unknown field\nin line 2"}
	if err := outbox.add(t.Context(), failing, order("k", "{}")); err != nil {
		t.Fatal(err)
	}
	o := operator{t, outbox, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()})}
	o.rows("state:failed", 1)
	// The fixture takes the error from a header, which the first page also lists.
	if page := o.see("/event?id=1", "unknown field\nin line 2</pre>"); strings.Count(page, "unknown field") != 2 {
		t.Errorf("the page repeats the error:\n%s", page)
	}
	if page := o.see("/event?id=2", "The last error of row 1"); strings.Contains(page, "Last error") {
		t.Errorf("the page shows the error of the blocking event as its own:\n%s", page)
	}
}

func TestConsoleCancelsAndRunsTasks(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	o.see("/tasks?state=scheduled", `value="redrive">Run now</button><button name="verb" value="discard">Cancel<`)
	checked := request{line: "POST /operations/preview?tasks=1", body: "verb=discard&where=state:scheduled&row:tasks=2", token: "admin"}
	checked.want(t, o.console, http.StatusOK, "Cancel 1 task<")

	o.see("/event?id=1&tasks=1", ">Run now</a>")
	o.submit("operator", "/actions/retry?tasks=1", "subject=1", "The task is due.")
	o.see("/confirm/skip?tasks=1&subject=2", "Cancel task")
	o.submit("operator", "/actions/skip?tasks=1", "subject=2", "The task was canceled.")
	o.see("/event?id=3&tasks=1", ">Cancel</a>")
	o.submit("operator", "/actions/skip?tasks=1", "subject=3", "The cancellation was requested.")
	var states []string
	for _, e := range must(o.tasks.Events(t.Context(), ops.EventsRequest{Where: "row:1..3"})).Events {
		states = append(states, e.Task.State)
	}
	if got := strings.Join(states, ", "); got != "Queued, Canceled, Cancel requested" {
		t.Errorf("the tasks are %s", got)
	}
}

func TestConsoleSendsAScheduledEvent(t *testing.T) {
	t.Parallel()
	o, later := newTaskOperator(t), order("later", "{}")
	later.Delay = time.Hour
	if err := o.add(t.Context(), later, order("now", "{}")); err != nil {
		t.Fatal(err)
	}
	o.rows("state:published", 1)
	o.see("/events?state=scheduled", `value="redrive">Send now<`)
	o.see("/event?id=1", ">Send now</a>")
	o.submit("operator", "/actions/retry", "subject=1", "The retry is queued.")
	o.delivered("later", 1)
}

func TestConsoleListsUniqueKeysAndPayloads(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	payload := `{"email":"ann@example.org","note":"<b>` + strings.Repeat("x", 200) + `"}`
	must(o.tasks.Config().DB.Exec(`update outbox_tasks set unique_key = '<k 1>', payload = ? where id = 5`, []byte(payload)))
	page := o.see(`/tasks?where=key:"<k+1>"`, "<code>&lt;k 1&gt;</code></a>")
	if !strings.Contains(page, "ann@example.org&#34;,&#34;note&#34;:&#34;&lt;b&gt;x") || !strings.Contains(page, "x…</code>") || strings.Contains(page, ">#4<") {
		t.Errorf("want only task 5, with the beginning of its payload:\n%s", page)
	}
	request{line: "POST /operations/preview?tasks=1", body: "verb=redrive&where=row:5", token: "admin"}.want(t, o.console, http.StatusOK, "<code>&lt;k 1&gt;</code>")

	masked := newHandler(Config{Sources: o.sources(), Access: roleTokens(), Mask: ops.Mask{Fields: []string{"email"}}})
	for token, visible := range map[string]bool{"admin": true, "viewer": false} {
		page := request{line: "GET /tasks", token: token}.want(t, masked, http.StatusOK, "&lt;k 1&gt;").Body.String()
		if strings.Contains(page, "ann@") || strings.Contains(page, "&lt;b&gt;x") != visible {
			t.Errorf("%s sees:\n%s", token, page)
		}
	}
}

func TestConsoleShowsAnInterruptionAsNoError(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	must(o.tasks.Config().DB.Exec(`update outbox_tasks set error = 'deferred: publish canceled while the message was in flight' where id = 1`))
	for _, path := range []string{"/tasks", "/event?tasks=1&id=1"} {
		page := o.see(path, "Interrupted by a shutdown")
		if found := regexp.MustCompile(`Last error|publish canceled|<li class="bad"`).FindString(page); found != "" {
			t.Errorf("%s has %q", path, found)
		}
	}
}

func TestTaskPagesHaveNoWordsForEvents(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	must(o.tasks.Config().DB.Exec(`update outbox_tasks set error = 'throttled: the endpoint returned 429' where id = 5`))
	pages := map[string]string{}
	for _, verb := range []string{"redrive", "discard", "replay"} {
		preview := request{line: "POST /operations/preview?tasks=1", body: "where=type:mail&verb=" + verb, token: "admin"}
		pages["the preview of "+verb] = preview.want(t, o.console, http.StatusOK, `name="token"`).Body.String()
	}
	id := regexp.MustCompile(`op-\w{16}`).FindString(pages["the preview of redrive"])
	for _, path := range []string{"/?", "/tasks?", "/failures?", "/destinations?", "/relays?", "/retention?", "/operations?", "/operations/new?",
		"/event?id=1&", "/event?id=3&", "/event?id=4&", "/event?id=5&", "/confirm/pause?subject=tasks&", "/confirm/resume?subject=tasks&", "/confirm/cancel?"} {
		pages[path] = o.see(path+"tasks=1", "")
	}
	pages["the operation"] = o.submit("admin", "/operations?tasks=1", "reason=test&token="+id, id)
	markup := regexp.MustCompile(`<[^>]*>(Events\b|state:\S+)?`) // also the link to the events, and the canonical form of a filter
	eventWord := regexp.MustCompile(`(?i).{0,30}\b(event|relay|(un)?deliver|destination|publish|sent\b|send|receiver|consumer|lane|blocked key|aggregate|in flight).{0,30}`)
	for name, page := range pages {
		if found := eventWord.FindAllString(markup.ReplaceAllString(page, " "), -1); found != nil {
			t.Errorf("%s has %q", name, found)
		}
	}
}
