package ops_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// stagedTasks returns a task table without a running worker, so that a test can write its states.
func stagedTasks(f *fixture) *bulkFixture {
	return withoutWorker(f, "outbox_tasks", f.openTasks())
}

func withoutWorker(f *fixture, table string, s store.SQLStore) *bulkFixture {
	queue, ok := s.(interface {
		Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
	})
	equal(f, "the store has tasks", ok, true)
	_, err := queue.Tasks(f.Context(), "tasks", time.Minute)
	f.check(err)
	service, err := ops.NewService(ops.ServiceConfig{Store: s, DB: f.db, Dialect: f.dialect, Table: table, Tasks: true})
	f.check(err)
	return &bulkFixture{fixture: f, table: table, events: s, service: service}
}

// taskTime returns a literal for a time column of outbox_tasks.
func (f *fixture) taskTime(at time.Time) string {
	if f.dialect == outrider.Postgres {
		return `'` + at.Format(time.RFC3339Nano) + `'`
	}
	return fmt.Sprint(at.UnixMicro())
}

func (b *bulkFixture) addRunning(n int) {
	for range n {
		b.exec(`insert into outbox_tasks (task_type, status, attempts, claimed_by, claimed_at) values ('mail', 'RUNNING', 1, 'c1', ` + b.taskTime(time.Now()) + `)`)
	}
}

func (b *bulkFixture) task(row string) *ops.TaskDetails {
	b.Helper()
	d, err := b.service.Event(b.Context(), ops.EventRequest{ID: row})
	b.check(err)
	return d.Events[0].Destinations[0].Task
}

func (b *bulkFixture) skip(row string) (ops.ChangeResult, error) {
	return b.service.Skip(b.Context(), bulkRequester, ops.ChangeRequest{ID: row})
}

func TestTaskDetails(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b, started := stagedTasks(f), time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
		b.addRunning(2)
		f.exec(`update outbox_tasks set attempts = 3, max_attempts = 5, worker = 'web-1/7', group_key = 'acme', priority = 4, started_at = ` + f.taskTime(started))
		f.exec(`update outbox_tasks set status = 'DONE', result = 'sent', done_at = ` + f.taskTime(started.Add(time.Second)) + ` where id = 1`)
		f.exec(`update outbox_tasks set claimed_by = 'c1+', attempts = 0 where id = 2`)
		const lines = `{"attempt":1,"worker":"w","class":"other","error":"first\n\tat main"}` + "\n{\"attempt\nnull\n" + `{"attempt":2,"worker":"w","class":"other","error":"second"}`
		placeholder := map[bool]string{true: "$1", false: "?"}[f.dialect == outrider.Postgres]
		_, err := f.db.Exec(`update outbox_tasks set error = 'other: second', errors = `+placeholder, lines)
		f.check(err)

		done := b.task("1")
		equal(f, "a completed task", fmt.Sprint(done.State, "|", done.AttemptText(), "|", done.Worker, "|", done.Group, "|", done.Priority, "|", done.Result),
			"Completed|3 of 5|web-1/7|acme|4|sent")
		equal(f, "its times", [2]time.Time{done.StartedAt, done.FinishedAt}, [2]time.Time{started, started.Add(time.Second)})
		equal(f, "its valid and malformed errors", [2]int{len(done.Errors), done.UnreadableErrors}, [2]int{2, 2})
		equal(f, "its first error", done.Errors[0].Message, "first\n\tat main")
		replaced := b.task("2")
		equal(f, "a replaced task", fmt.Sprint(replaced.State, "|", replaced.Replaced, "|", replaced.ClaimedBy, "|", replaced.AttemptText()), "Running|true|c1|")

		page, err := b.service.Events(f.Context(), ops.EventsRequest{Where: "state:completed"})
		f.check(err)
		listed := page.Events[0]
		equal(f, "the listed task", fmt.Sprint(page.Where, " ", listed.State, " ", listed.Attempts, listed.Task.Attempt, len(listed.Task.Errors)), "state:published PUBLISHED 2 3 0")

		trace, err := b.service.Trace(f.Context(), ops.DiagnosisRequest{ID: "2"})
		f.check(err)
		var steps []string
		for _, s := range trace.Traces[0].Steps[1:] {
			steps = append(steps, s.Text)
		}
		equal(f, "the trace", strings.Join(steps, "|"), "attempt started on web-1/7|attempt 1 failed on w: other: first|attempt 2 failed on w: other: second|Running")
	})
}

func TestCancelRunningTask(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addRunning(1)
		for range 2 {
			result, err := b.skip("1")
			f.check(err)
			equal(f, "the result", result, ops.ChangeResult{CancelRequested: 1, Audited: true})
		}
		equal(f, "the state", b.task("1").State, "Cancel requested")
		audit, err := b.service.ListAudit(f.Context(), ops.AuditRequest{Action: "skip"})
		f.check(err)
		equal(f, "audit entries", len(audit.Entries), 1)
		equal(f, "the audited outcome", audit.Entries[0].Outcome, "cancel_requested")

		for status, verb := range map[string]ops.Verb{"DISCARDED": ops.VerbRestore, "FAILED": ops.VerbRedrive} {
			f.exec(`update outbox_tasks set status = '` + status + `', cancel_requested_at = claimed_at`)
			equal(f, "a request is shown for a task that is "+status, !b.task("1").CancelRequestedAt.IsZero(), false)
			if verb == ops.VerbRestore {
				b.perform(ops.PreviewRequest{Verb: verb, All: true}, 1)
			} else {
				_, err = b.service.Retry(f.Context(), bulkRequester, ops.ChangeRequest{ID: "1"})
				f.check(err)
			}
			equal(f, "requests after "+string(verb), f.count(`outbox_tasks where cancel_requested_at is not null`), 0)
			f.exec(`update outbox_tasks set claimed_at = ` + f.taskTime(time.Now()))
		}
	})
}

func TestCancelSelectionOfRunningTasks(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addRunning(2)
		b.add(1, 1)
		for _, r := range []ops.PreviewRequest{
			{Verb: ops.VerbDiscard, Where: "row:1"}, {Verb: ops.VerbDiscard, Where: "state:running,failed"}, {Verb: ops.VerbRedrive, Where: "state:running"},
		} {
			equal(f, "tasks that "+r.Where+" selects", b.preview(r).Events, 0)
		}
		op := b.start(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:running,queued"}, ops.StartRequest{})
		stop := f.background(b.runner(b.service).Run)
		testkit.Until(f, "two cancellations are requested", func() bool {
			return b.must(b.service.GetOperation(f.Context(), op)).Progress == ops.OperationProgress{Released: 2, Succeeded: 1}
		})
		stop()
		f.exec(`update outbox_tasks set status = case id when 1 then 'DISCARDED' else 'DONE' end where cancel_requested_at is not null`)
		b.runTo(op.ID, ops.OperationDone, ops.OperationProgress{Succeeded: 2, Skipped: 1})
		items, err := b.service.OperationItems(f.Context(), ops.ItemsRequest{ID: op.ID, State: ops.ItemSkipped})
		f.check(err)
		equal(f, "the detail", items.Items[0].Detail, "not canceled: the task is Completed")
	})
}

func TestTasksOfAnAdoptedTable(t *testing.T) {
	t.Parallel()
	f := openDatabase(t, "sqlite")
	f.migrate(migrate.Rows)
	f.exec(`create table jobs (id integer primary key, task_type text, payload text, status text, attempts integer, result text, claimed_by text, claimed_at integer)`)
	mapping := rowstore.Table{Name: "jobs", Type: "task_type", Payload: "payload", Unordered: true, Workers: true, Unit: "us", Attempts: "attempts",
		Result: "result", ClaimedBy: "claimed_by", ClaimedAt: "claimed_at", Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED", Discarded: "DISCARDED"}}
	s, err := sqlitestore.OpenTable(f.Context(), sqlitestore.Config{Path: f.dsn}, mapping)
	f.check(err)
	f.Cleanup(func() { s.Close() })
	b := withoutWorker(f, "jobs", store.SQLStore(s))
	now := f.taskTime(time.Now())
	f.exec(`insert into jobs (task_type, status, attempts, result, claimed_by, claimed_at)
		values ('mail', 'RUNNING', 1, null, 'c1', ` + now + `), ('mail', 'DONE', 0, 'sent', 'c2', ` + now + `)`)

	running, done := b.task("1"), b.task("2")
	const attempt = 2 // The table counts failures.
	equal(f, "the running task", fmt.Sprint(running.State, running.Attempt, running.ClaimedBy, running.ClaimedAt.IsZero()), fmt.Sprint("Running", attempt, "c1", false))
	equal(f, "the completed task", fmt.Sprint(done.Attempt, done.Result), "1sent")
	const refusal = "an adopted table cannot store"
	_, err = b.skip("1")
	b.wantError(err, ops.ErrConflict, refusal)
	_, err = b.service.Preview(f.Context(), bulkRequester, ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:running"})
	b.wantError(err, ops.ErrConflict, refusal)
}

func TestErasureRemovesTheErrorsOfAttempts(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		f.addOldTasks("DONE", 1)
		f.addOldTasks("FAILED", 1)
		f.exec(`update outbox_tasks set payload = '1', errors = '{"attempt":1,"class":"other","error":"mismatch"}'`)
		run := f.run(f.cleaner(b.events, ops.Config{Job: b.table, Policy: ops.Policy{Payloads: time.Second, Published: 100 * 365 * 24 * time.Hour}}), nil)
		equal(f, "erased payloads", run.Erased, 1)
		equal(f, "the errors of the completed and the failed task", [2]int{len(b.task("1").Errors), len(b.task("2").Errors)}, [2]int{0, 1})
	})
}

// reportingStore adds holds and recurring tasks to the status of a store.
type reportingStore struct {
	store.SQLStore
	reported store.DestinationStatus
}

func (s reportingStore) Status(ctx context.Context) (store.Status, error) {
	status, err := s.SQLStore.(store.Inspector).Status(ctx)
	for i := range status.Destinations {
		d := &status.Destinations[i]
		d.HeldTypes, d.HeldGroups, d.Schedules = s.reported.HeldTypes, s.reported.HeldGroups, s.reported.Schedules
	}
	return status, err
}

func (s reportingStore) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	return s.SQLStore.(store.Inspector).List(ctx, p)
}

func (s reportingStore) Show(ctx context.Context, id string) ([]store.Detail, error) {
	return s.SQLStore.(store.Inspector).Show(ctx, id)
}

func TestHoldsAndRecurringTasksAreReported(t *testing.T) {
	t.Parallel()
	f := openDatabase(t, "sqlite")
	b, now := stagedTasks(f), time.Now()
	reported := store.DestinationStatus{HeldTypes: map[string]time.Duration{"it's": time.Hour, "": time.Hour}, Schedules: []store.ScheduleStatus{
		{Name: "late", NextAt: now.Add(-time.Hour)}, {Name: "broken", Problem: "unknown time zone"}, {Name: "new"}, {Name: "next", NextAt: now.Add(time.Hour)},
	}}
	for i := range 3000 {
		reported.HeldGroups = append(reported.HeldGroups, store.GroupHold{Type: "mail", Group: fmt.Sprint("g", i), Remaining: time.Hour + time.Duration(i)})
	}
	s := b.newService(ops.ServiceConfig{Store: reportingStore{b.events, reported}})
	f.exec(`insert into outbox_tasks (task_type, group_key) values ('mail', 'g0'), ('mail', 'free'), ('sms', 'g0'), ('it''s', '')`)

	o, err := s.Overview(f.Context())
	f.check(err)
	d, byCode := o.Status.Destinations[0], map[string][]ops.Finding{}
	equal(f, "listed and omitted groups, and schedules", [3]int{len(d.HeldGroups), d.OmittedHeldGroups, len(d.Schedules)}, [3]int{100, 2900, 4})
	for _, r := range o.Reasons() {
		byCode[r.Code] = append(byCode[r.Code], r)
	}
	for code, n := range map[string]int{"type-held": 2, "group-held": 6, "schedule-overdue": 1, "schedule-failing": 1} {
		equal(f, "findings "+code, len(byCode[code]), n)
	}
	equal(f, "the other groups are counted", strings.HasPrefix(byCode["group-held"][5].Message, "2995 more") && strings.HasPrefix(byCode["group-held"][0].Summary, "3000 groups"), true)
	equal(f, "a table without types", strings.HasPrefix(byCode["type-held"][0].Message, "tasks are held"), true)
	equal(f, "the remedy", byCode["type-held"][1].Next, `outrider redrive --where 'state:pending,waiting type:"it'\''s"' --dry-run`)

	for row, want := range map[string]string{"1": "group_held", "2": "", "3": "", "4": "type_held"} {
		x, err := s.Explain(f.Context(), ops.DiagnosisRequest{ID: row})
		f.check(err)
		var held string
		for _, r := range slices.DeleteFunc(x.Explanations[0].Reasons, func(r ops.StateReason) bool { return !strings.HasSuffix(r.Code, "_held") }) {
			held += r.Code
		}
		equal(f, "the holds of row "+row, held, want)
	}
}
