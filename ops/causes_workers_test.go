package ops_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/buildinfo"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// workerReport returns the report of a process with the worker app, which has one wait unless its reason is empty.
func workerReport(wait store.ReportedWait, limits ...store.TaskLimits) pauses.Report {
	r := pauses.Report{Name: "host/1", Release: buildinfo.Release, Worker: true, Serves: []string{"tasks", "app"},
		Limits: limits, States: []store.WorkerState{{Worker: "app"}}}
	for _, l := range limits {
		r.Settings = append(r.Settings, pauses.Settings{Destination: "app", Type: l.Type})
	}
	if wait.Reason != "" {
		r.States[0].Waits = []store.ReportedWait{wait}
	}
	return r
}

// reportWorkers replaces the reports of the task table.
func (f *fixture) reportWorkers(reports ...any) {
	f.exec(`delete from outbox_samples where tier = 2`)
	for i, r := range reports {
		data, err := json.Marshal(r)
		f.check(err)
		f.exec(fmt.Sprintf(`insert into outbox_samples values ('outbox_tasks', 2, %d, %d, '%s')`, time.Now().UnixMicro(), i+1, data))
	}
}

// addLateTask adds a task that has been due for an hour.
func (b *bulkFixture) addLateTask(taskType string) {
	b.addTask(taskType, "PENDING", 0, "", -time.Hour)
	created := b.taskTimeAgo(time.Hour)
	if b.dialect == outrider.MySQL {
		created = `created_at - interval 1 hour`
	}
	b.exec(`update outbox_tasks set created_at = ` + created + ` where task_type = '` + taskType + `'`)
}

// mailLimits has a different value for each limit.
var mailLimits = store.TaskLimits{Type: "mail", Priority: -1, Concurrency: 2, WorkerConcurrency: 3, SharedConcurrency: 4, WorkerSharedConcurrency: 5,
	Rate: 6, WorkerRate: 7, WrittenWorkerRate: "420/m", InstanceRate: 8, WorkerCostRate: 9, Every: time.Minute}

func TestTaskShowsTheReasonThatItsWorkersReport(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addLateTask("mail")
		report := func(reason store.WaitReason) pauses.Report {
			return workerReport(store.ReportedWait{Reason: reason}, mailLimits)
		}
		slow, unnamed := report(""), report(store.WaitRate)
		slow.States[0].Poll = time.Minute
		unnamed.States[0].Worker, unnamed.Settings[0].Destination = "", ""
		for want, reports := range map[string][]any{
			"wait on rate: 420/m across all workers; raise rate of worker app": {report(store.WaitOutage), report(store.WaitRate)},
			"wait on rate: 6/s across all workers; raise rate of type mail": {
				workerReport(store.ReportedWait{Reason: store.WaitRate, OfType: true, Types: []string{"mail"}}, mailLimits)},
			"wait on shared_concurrency: 5 across all workers":                       {report(store.WaitConcurrency), report(store.WaitSharedConcurrency), report(store.WaitConcurrency)},
			"raise SharedRate of the worker's task.Config":                           {unnamed},
			"wait on instance_rate: 8/s per process":                                 {report(store.WaitInstanceRate)},
			"wait on the setting every: 1m per process; lower the setting every":     {report(store.WaitEvery)},
			"wait on the setting poll: 1m":                                           {slow},
			"raise priority of type mail, or the rate or cost.rate or":               {report(store.WaitPriority)},
			"wait because the application is unavailable; start the application":     {report(store.WaitOutage), report(store.WaitOutage)},
			"wait because the database returns an error for the worker's claims":     {report(store.WaitClaimError)},
			`wait because the worker reports the reason "later", which this version`: {report("later")},
			"It is due, and waits for a worker.":                                     {report(store.WaitOutage), report("")},
		} {
			f.reportWorkers(reports...)
			f.wantText("the first reason", b.explanation(f.Context(), "1").Reasons[0].Text, want)
		}

		f.reportWorkers(report(store.WaitClaimError))
		waiting := f.reason(b.service, "worker-waiting")
		equal(f, "the reason of the finding", waiting.WaitReason, store.WaitClaimError)
		equal(f, "the cause of the delay", f.reason(b.service, "sla-exceeded").Because, "worker-waiting")
	})
}

func TestRateNamesTheTypeThatGoesFirst(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addLateTask("mail")
		b.addLateTask("urgent")
		f.reportWorkers(workerReport(store.ReportedWait{Reason: store.WaitRate}, mailLimits, store.TaskLimits{Type: "urgent", WorkerRate: 7}))
		f.wantText("the reason", b.explanation(f.Context(), "1").Reasons[0].Text, "across all workers, behind higher priorities of type urgent")
	})
}

func TestGoWorkersOfTwoReleasesDoNotDiffer(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addLateTask("mail")
		previous, current := workerReport(store.ReportedWait{}, mailLimits), workerReport(store.ReportedWait{}, mailLimits)
		previous.Name, previous.Release = "host/2", ""
		current.Settings[0].Target = ops.TargetApplication
		f.reportWorkers(previous, current)
		for _, reason := range b.explanation(f.Context(), "1").Reasons {
			if strings.Contains(reason.Text, "differ") {
				f.Errorf("a reason is %q", reason.Text)
			}
		}
	})
}

func TestOnlyTypesWithDueTasksHaveAReason(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addLateTask("type0")
		b.addLateTask("type199")
		var limits []store.TaskLimits
		for i := range 200 {
			limits = append(limits, store.TaskLimits{Type: fmt.Sprint("type", i), WorkerRate: 1})
		}
		f.reportWorkers(workerReport(store.ReportedWait{Reason: store.WaitRate}, limits...))
		status, err := b.events.Status(f.Context())
		f.check(err)
		d := &status.Destinations[0] // it gets more tasks than the search reads
		d.Pending.N = 5000
		d.FirstTasks = []store.TaskRow{{Row: "1", State: store.Pending}, {Row: "2", State: store.Pending}}
		d.Queues = append(d.Queues, store.TaskQueue{Type: "type7", Tasks: store.Count{N: 4998}})
		report, err := b.service.CausesOf(f.Context(), status, ops.CausesRequest{})
		f.check(err)
		var types []string
		for _, limit := range report.Limits {
			types = append(types, limit.Type)
		}
		equal(f, "the types with a finding", strings.Join(types, " "), "type0 type199 type7")
	})
}

func TestManyTypesWithOneReasonAreCounted(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		var limits []store.TaskLimits
		var slas []ops.SLA
		for i := range 8 {
			name := fmt.Sprint("type", i)
			b.addLateTask(name)
			limits = append(limits, store.TaskLimits{Type: name, WorkerRate: 1})
			slas = append(slas, ops.SLA{Destination: "tasks", Type: name, MaxAge: time.Minute})
		}
		f.reportWorkers(workerReport(store.ReportedWait{Reason: store.WaitRate}, limits...))
		var err error
		b.service, err = ops.NewService(ops.ServiceConfig{Store: b.events, DB: f.db, Dialect: f.dialect, Table: b.table, Tasks: true, SLAs: slas})
		f.check(err)
		found := b.reasons(f.Context(), "limit-reached")
		equal(f, "the findings", len(found), 8)
		equal(f, "the cause of the fifth", found[4].Because, "")
		f.wantText("the summary of the fifth", found[4].Summary, "3 more types wait for the same reason")
		equal(f, "the cause of the sixth", found[5].Because, "limit-reached")
	})
}

// The report and the samples have the form that 0.10.0 writes.
func TestWaitsOfThePreviousReleaseAreRead(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addLateTask("mail")
		f.reportWorkers(json.RawMessage(`{"name":"host/1","version":"0.10.0","worker":true,"serves":["tasks","app"],
			"settings":[{"destination":"app","type":"mail"}],"usage":[{"worker":"app"}],
			"limits":[{"type":"mail","concurrency":1,"worker_concurrency":1,"worker_rate":100,"written_worker_rate":"100/s"}]}`))
		const waits = `"waits":[{"kind":"setting","setting":"rate","value":"100/s","shared":true,"worker":"app","type":"mail"}]`
		f.sample("outbox_tasks", `"destinations":{"tasks":{`+waits+`}}`)
		f.wantText("the reason", b.explanation(f.Context(), "1").Reasons[0].Text, "wait on rate: 100/s across all workers; raise rate of worker app")

		f.sample("outbox_tasks", `"destinations":{"tasks":{"breaker":{"state":"open","error":"worker app: connection refused"},`+waits+`}}`)
		x := b.explanation(f.Context(), "1")
		f.wantText("the reason during an outage", x.Reasons[0].Text, "connection refused")
		equal(f, "the reasons during an outage", len(x.Reasons), 1)
		equal(f, "the next command", x.Next, "outrider failures")
	})
}
