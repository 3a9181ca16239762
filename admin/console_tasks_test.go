package admin

import (
	"context"
	"net/http"
	"path/filepath"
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
		time.Now().Add(time.Hour).UnixMicro(), time.Now().UnixMicro()))
	return operator{t, outbox, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()})}
}

func TestConsoleShowsTasks(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	// The overview omits the summary if its queries are slow.
	testkit.Until(o, "the summary of the tasks", func() bool { return strings.Contains(o.see("/", ""), "Tasks: 1 failed, 0 retrying") })
	for path, texts := range map[string][]string{
		"/?tasks=1":              {"Recurring tasks", "&lt;nightly&gt;", "every 24h", "Overdue"},
		"/tasks?state=published": {">Queued</a>", ">Retrying</a>", ">Canceled</a>", `<td class="wide">1</td>`},
		"/event?id=3&tasks=1":    {">Running<", "2 of 5", "&lt;web&gt;", "&lt;b&gt;busy\nat main</pre>", "Malformed lines"},
	} {
		for _, text := range texts {
			o.see(path, text)
		}
	}
	if strings.Contains(o.see("/event?id=3&tasks=1", ""), "PUBLISHING") {
		t.Error("a task's page has the name of an event's state")
	}
}

func TestConsoleCancelsAndRunsTasks(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	o.see("/tasks?state=scheduled", `value="redrive">Run now</button><button name="verb" value="discard">Cancel<`)
	checked := request{line: "POST /operations/preview?tasks=1", body: "verb=discard&where=state:scheduled&row:tasks=2", token: "admin"}
	checked.want(t, o.console, http.StatusOK, "Discard 1 task<")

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
