package ops_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// reason returns the reason of a service's diagnosis that has a code, or the zero value.
func (f *fixture) reason(s *ops.Service, code string) ops.Finding {
	f.Helper()
	o, err := s.Overview(f.Context())
	f.check(err)
	reasons := o.Reasons()
	equal(f, "a check has failed", slices.ContainsFunc(reasons, func(r ops.Finding) bool { return r.Code == "check-failed" }), false)
	if i := slices.IndexFunc(reasons, func(r ops.Finding) bool { return r.Code == code }); i >= 0 {
		return reasons[i]
	}
	return ops.Finding{}
}

func (f *fixture) taskTimeAgo(d time.Duration) string { return f.taskTime(time.Now().Add(-d)) }

func TestLongRunningTaskIsNamed(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		after := func(assignments string) ops.Finding {
			f.exec(`update outbox_tasks set claimed_at = ` + f.taskTimeAgo(0))
			f.exec(`update outbox_tasks set ` + assignments)
			return f.reason(b.service, "task-running-long")
		}
		b.addRunning(3)
		created := f.taskTimeAgo(time.Hour)
		if f.dialect == outrider.MySQL {
			created = `created_at - interval 1 hour`
		}
		equal(f, "old tasks that have just started", after(`created_at = `+created+`, started_at = `+f.taskTimeAgo(0)), ops.Finding{})

		after(`started_at = ` + f.taskTimeAgo(10*time.Minute) + ` where id = 1`)
		long := after(`task_type = 'export', started_at = ` + f.taskTimeAgo(20*time.Minute) + ` where id = 2`)
		if !strings.HasPrefix(long.Message, "task 2 of type export has run for 20m") || !strings.HasSuffix(long.Message, "further such tasks: 1") {
			f.Errorf("the message is %q", long.Message)
		}
		equal(f, "the severity", long.Severity, ops.SeverityWarning)
		equal(f, "the remedy", long.Next, `outrider discard --where 'state:running row:2' --dry-run`)
		equal(f, "the tasks that it selects", b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:running row:2"}).Events, 1)
		equal(f, "the cause of the delay", f.reason(b.service, "sla-exceeded").Because, "task-running-long")

		patient := b.newService(ops.ServiceConfig{SLAs: []ops.SLA{{Destination: "tasks", Type: "export", MaxAge: time.Hour}}})
		equal(f, "the type named if exports have their own SLA", f.reason(patient, "task-running-long").Type, "mail")
		patient = b.newService(ops.ServiceConfig{SLAs: []ops.SLA{{Destination: "tasks", MaxAge: time.Hour}}})
		equal(f, "the finding within the worker's SLA", f.reason(patient, "task-running-long"), ops.Finding{})

		equal(f, "the remedy for a replaced task", after(`claimed_by = 'c1+' where id = 2`).Next, "outrider show 2")
		equal(f, "the remedy after a request to cancel", after(`claimed_by = 'c1', cancel_requested_at = started_at where id = 2`).Next, "outrider show 2")
		equal(f, "the finding for renewed claims", f.reason(b.service, "stuck-publishing"), ops.Finding{})
		equal(f, "tasks that have missed their renewals", after(`claimed_at = `+f.taskTimeAgo(41*time.Second)), ops.Finding{})
		equal(f, "their limit", f.reason(b.service, "stuck-publishing").Limit, "stuck_after: 1m0s")
		equal(f, "tasks whose worker has crashed", after(`claimed_at = `+f.taskTimeAgo(2*time.Minute)), ops.Finding{})
		equal(f, "their cause", f.reason(b.service, "stuck-publishing").Message, "3 tasks have an expired claim, and no worker has taken over")
	})
}

func TestLongRunningTaskThatCannotBeCanceled(t *testing.T) {
	t.Parallel()
	adopted := func(claimedBy string) rowstore.Table {
		return rowstore.Table{Name: "jobs", Type: "task_type", Payload: "payload", Unordered: true, Workers: true, Unit: "us", Attempts: "attempts", CreatedAt: "created_at",
			ClaimedBy: claimedBy, ClaimedAt: "claimed_at", StuckAfter: time.Hour, Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED", Discarded: "DISCARDED"}}
	}
	const unknownStart = "info: task 1 of type mail is claimed, and became due 30m"
	for name, c := range map[string]struct {
		table         rowstore.Table
		claimed       time.Duration
		want, because string
	}{
		"claimed before the migration": {rowstore.OutboxTasks, 0, unknownStart, ""},
		"with claimed_by":              {adopted("claimed_by"), 10 * time.Minute, unknownStart, ""},
		"without claimed_by":           {adopted(""), 10 * time.Minute, "warning: task 1 of type mail was claimed 10m", "task-running-long"},
	} {
		t.Run(name, func(t *testing.T) {
			f := openDatabase(t, "sqlite")
			f.migrate(migrate.Tasks)
			f.migrate(migrate.Rows)
			f.exec(`create table jobs (id integer primary key, task_type text, payload text, status text, attempts integer, created_at integer, claimed_by text, claimed_at integer)`)
			s, err := sqlitestore.OpenTable(f.Context(), sqlitestore.Config{Path: f.dsn}, c.table)
			f.check(err)
			f.Cleanup(func() { s.Close() })
			b := withoutWorker(f, c.table.Name, store.SQLStore(s))
			f.exec(`insert into ` + c.table.Name + ` (task_type, status, attempts, claimed_by, created_at, claimed_at)
				values ('mail', 'RUNNING', 1, 'c1', ` + f.taskTimeAgo(30*time.Minute) + `, ` + f.taskTimeAgo(c.claimed) + `)`)

			long := f.reason(b.service, "task-running-long")
			if !strings.HasPrefix(fmt.Sprint(long.Severity, ": ", long.Message), c.want) || strings.Contains(long.Fix, "cancel") || !strings.Contains(long.Fix, "restart") {
				t.Errorf("the finding is %+v", long)
			}
			equal(f, "the cause of the delay", f.reason(b.service, "sla-exceeded").Because, c.because)

			withWorker := func(target, timeout string) *ops.Service {
				s, err := ops.NewService(ops.ServiceConfig{Store: s, DB: f.db, Dialect: f.dialect, Table: c.table.Name, Tasks: true,
					Settings: []ops.DeliverySettings{{Destination: "tasks", Target: target, Timeout: "timeout: " + timeout}}})
				f.check(err)
				return s
			}
			equal(f, "a claim within the timeout", f.reason(withWorker("http://app", "15m0s"), "stuck-publishing"), ops.Finding{})
			equal(f, "a handler that can ignore its timeout", f.reason(withWorker("", "1m0s"), "stuck-publishing"), ops.Finding{})
			if c.claimed == 0 {
				return
			}
			service := withWorker("http://app", "1m0s")
			cause, remedy := f.reason(service, "stuck-publishing").Brief()
			if !strings.HasPrefix(cause, "1 task is claimed by a worker that has stopped, and will run again in ") ||
				!strings.HasSuffix(cause, "(stuck_after: 1h0m0s)") || !strings.Contains(remedy, "lower stuck_after") {
				t.Errorf("a claim beyond the timeout has the cause %q and the remedy %q", cause, remedy)
			}
			equal(f, "its other finding", f.reason(service, "task-running-long"), ops.Finding{})
			x, err := service.Explain(f.Context(), ops.DiagnosisRequest{ID: "1"})
			f.check(err)
			equal(f, "its explanation", x.Explanations[0].Reasons[0].Code, "stuck_publishing")
		})
	}
}
