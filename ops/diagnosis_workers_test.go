package ops_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestMissingWorkerPrecedesEarlierErrors(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addTask("mail", "PENDING", 1, "throttled: rate limited", time.Hour)
		b.addTask("mail", "PENDING", 0, "", 0)
		f.sample("outbox_tasks", `"destinations":{"tasks":{}}`)
		equal(f, "findings while a worker records samples", len(b.reasons(f.Context(), "worker-absent")), 0)

		f.exec(`update outbox_samples set sampled_at = sampled_at - 7200000000`)
		o, err := b.service.Overview(f.Context())
		f.check(err)
		equal(f, "the first reason", o.Reasons()[0].Message, "no worker is running, and 2 tasks are waiting")
		equal(f, "the cause of the errors", b.reasons(f.Context(), "delivery-failing")[0].Because, "worker-absent")
		equal(f, "the current errors have no worker", o.Causes.NoWorker, true)
		for _, row := range []string{"1", "2"} {
			reasons := b.explanation(f.Context(), row).Reasons
			equal(f, "the reasons of row "+row, reasons[0].Code == "no_worker" && reasons[len(reasons)-1].Code != "failing", true)
		}

		b.addRunning(1) // by a worker that cannot report
		equal(f, "findings while a task runs", len(b.reasons(f.Context(), "worker-absent")), 0)
	})
}

func TestOnlyAnOverdueCallGetsAdviceToCancel(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addRunning(1)
		b.addTask("mail", "PENDING", 0, "", 0)
		f.reportWorkers(workerReport(store.ReportedWait{Reason: store.WaitSharedConcurrency}, store.TaskLimits{Type: "mail", WorkerSharedConcurrency: 1}))
		for age, overdue := range map[time.Duration]bool{10 * time.Second: false, time.Hour: true} {
			f.exec(`update outbox_tasks set claimed_at = ` + f.taskTime(time.Now().Add(time.Hour)) + `, started_at = ` + f.taskTimeAgo(age) + ` where id = 1`)
			x := b.explanation(f.Context(), "2")
			f.wantText("the reason", x.Reasons[0].Text, "shared_concurrency: 1")
			equal(f, "mentions a hang after "+age.String(), strings.Contains(x.Reasons[0].Text, "hangs"), overdue)
			equal(f, "prints a discard after "+age.String(), strings.Contains(x.Next, "discard"), overdue)
		}
	})
}
