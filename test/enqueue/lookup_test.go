package enqueue

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// storedState is a row as workers and clients leave it, and the state that it must have.
type storedState struct {
	name, set string
	due       time.Time
	want      outrider.TaskState
}

var (
	pastDue, futureDue = time.Unix(1e9, 1000).UTC(), time.Unix(4e9, 1000).UTC()

	storedStates = []storedState{
		{"new", "attempts = 0", time.Time{}, outrider.TaskQueued},
		{"due", "attempts = 0", pastDue, outrider.TaskQueued},
		{"scheduled", "attempts = 0", futureDue, outrider.TaskScheduled},
		{"retrying", "attempts = 2, error = 'handler: 김 🎉'", futureDue, outrider.TaskRetrying},
		{"retry is due", "attempts = 2, error = 'handler: no'", pastDue, outrider.TaskQueued},
		{"deferred", "error = 'deferred: HTTP 429'", futureDue, outrider.TaskRetrying},
		{"deferral has ended", "error = 'deferred: HTTP 429'", pastDue, outrider.TaskQueued},
		{"interrupted", "error = 'stopped: interrupted by a shutdown; this used no attempt'", futureDue, outrider.TaskScheduled},
		{"interrupted and due", "error = 'stopped: interrupted by a shutdown; this used no attempt'", pastDue, outrider.TaskQueued},
		{"interrupted retry", "attempts = 1, error = 'stopped: interrupted by a shutdown; this used no attempt'", futureDue, outrider.TaskRetrying},
		{"running", "status = 'RUNNING', claimed_by = 'w', attempts = 2, error = 'handler: no'", pastDue, outrider.TaskRunning},
		{"replaced", "status = 'RUNNING', claimed_by = 'w+'", futureDue, outrider.TaskRunning},
		{"failed", "status = 'FAILED', attempts = 3, error = 'rejected: no'", pastDue, outrider.TaskFailed},
		{"completed", "status = 'DONE', attempts = 2, error = 'handler: no', result = '김 🎉'", pastDue, outrider.TaskCompleted},
		{"completed once", "status = 'DONE', attempts = 1, unique_kept = true", time.Time{}, outrider.TaskCompleted},
		{"canceled", "status = 'DISCARDED', attempts = 1, error = 'handler: no'", futureDue, outrider.TaskCanceled},
	}
)

// The application has only the privileges of a lookup.
func TestLookupsAgreeWithShow(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"postgres", "mysql", "mariadb", "sqlite"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			db, ctx := newTaskTable(t, server), t.Context()
			if db.app != db.admin {
				_, _, err := db.FindTask(ctx, db.app, outrider.NewID())
				wantError(t, err, "outrider migrate grants --with task-lookup")
				_, _, err = db.FindTaskByKey(ctx, db.app, "T", "k")
				wantError(t, err, "outrider migrate grants --with task-lookup")
				mustExec(t, db.admin, "grant select, update on outbox_tasks to "+db.user)
			}
			ids := map[string]storedState{}
			for _, s := range storedStates {
				ids[s.insert(t, db)] = s
			}
			canceling := storedState{"canceling", "status = 'RUNNING', claimed_by = 'w+'", futureDue, outrider.TaskCancelRequested}
			ids[canceling.insert(t, db)] = canceling
			if canceled, err := db.CancelTask(ctx, outrider.WithoutTransaction(db.app), "T", canceling.name); !canceled || err != nil {
				t.Fatal(canceled, err)
			}
			for id, s := range ids {
				s.check(t, db, id)
			}
		})
	}
}

func (s storedState) insert(t *testing.T, db taskTable) (id string) {
	t.Helper()
	id = outrider.NewID()
	if _, err := db.AddTasks(t.Context(), outrider.WithoutTransaction(db.app), outrider.Task{ID: id, Type: "T", Unique: s.name, AvailableAt: s.due}); err != nil {
		t.Fatal(err)
	}
	mustExec(t, db.admin, "update outbox_tasks set "+s.set+" where unique_key = '"+s.name+"'")
	return id
}

func (s storedState) check(t *testing.T, db taskTable, id string) {
	t.Helper()
	got, found, err := db.FindTask(t.Context(), db.app, id)
	if want := shownStatus(t, db, id); err != nil || !found || got != want || got.State != s.want || got.DueAt != s.due {
		t.Errorf("%s: got %+v, %t, %v; want %s, and show has %+v", s.name, got, found, err, s.want, want)
	}
	holdsKey := s.name != "completed" && s.name != "canceled"
	if byKey, found, err := db.FindTaskByKey(t.Context(), db.app, "T", s.name); err != nil || found != holdsKey || found && byKey != got {
		t.Errorf("%s: got %+v, %t, %v by its key", s.name, byKey, found, err)
	}
}

func shownStatus(t *testing.T, db taskTable, id string) outrider.TaskStatus {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), testkit.Program(t), "show", id, "--tasks", "-o", "json", "--db", db.dsn).Output()
	var shown struct {
		Events []struct {
			ID           string
			Destinations []struct {
				Class, Message string
				Task           struct {
					State   outrider.TaskState
					Attempt int
					DueAt   time.Time `json:"due_at"`
					Result  string
				}
			}
		}
	}
	if err != nil || json.Unmarshal(out, &shown) != nil || len(shown.Events) != 1 {
		t.Fatalf("show %s: %v\n%s", id, err, out)
	}
	entry := shown.Events[0].Destinations[0]
	status := outrider.TaskStatus{ID: shown.Events[0].ID, State: entry.Task.State, Attempts: entry.Task.Attempt, DueAt: entry.Task.DueAt, Result: entry.Task.Result}
	if entry.Class != "" {
		status.LastError = entry.Class + ": " + entry.Message
	}
	return status
}

// explainer records the plan of a query instead of running it.
type explainer struct {
	*sql.DB
	prefix, plan string
}

func (e *explainer) ScanRow(ctx context.Context, _ []any, query string, args ...any) error {
	rows, err := e.QueryContext(ctx, e.prefix+query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	for e.plan = ""; err == nil && rows.Next(); {
		var step sql.NullString
		dest := make([]any, len(columns))
		for i, name := range columns {
			if dest[i] = new(any); name == "QUERY PLAN" || name == "key" || name == "detail" {
				dest[i] = &step
			}
		}
		err = rows.Scan(dest...)
		e.plan += step.String + "\n"
	}
	if err != nil {
		return err
	}
	return rows.Err()
}

func TestLookupsUseTheirIndexes(t *testing.T) {
	t.Parallel()
	for server, prefix := range map[string]string{
		"postgres": "explain ", "mysql": "explain format=traditional ", "mariadb": "explain ", "sqlite": "explain query plan ",
	} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			db, ctx := newTaskTable(t, server), t.Context()
			tasks := make([]outrider.Task, 5000)
			for i := range tasks {
				tasks[i] = outrider.Task{ID: outrider.NewID(), Type: "T", Unique: fmt.Sprint(i)}
			}
			if _, err := db.AddTasks(ctx, outrider.WithoutTransaction(db.admin), tasks...); err != nil {
				t.Fatal(err)
			}
			e := &explainer{DB: db.admin, prefix: prefix}
			if _, _, err := db.FindTask(ctx, e, tasks[7].ID); err != nil || !strings.Contains(e.plan, "outbox_tasks_task_id_idx") {
				t.Errorf("by ID: %v\n%s", err, e.plan)
			}
			if _, _, err := db.FindTaskByKey(ctx, e, "T", "7"); err != nil || !strings.Contains(e.plan, "outbox_tasks_unique_idx") {
				t.Errorf("by key: %v\n%s", err, e.plan)
			}
		})
	}
}
