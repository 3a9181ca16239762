package ops_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops"
)

// addTask inserts a task whose last run has just ended with an error, and that is due after a delay.
func (b *bulkFixture) addTask(taskType, status string, attempts int, storedError string, delay time.Duration) {
	b.exec(fmt.Sprintf(`insert into outbox_tasks (task_type, status, attempts, error, claimed_at, available_at) values ('%s', '%s', %d, '%s', %s, %s)`,
		taskType, status, attempts, storedError, b.taskTime(time.Now()), b.taskTime(time.Now().Add(delay))))
}

func (b *bulkFixture) reasons(ctx context.Context, code string) []ops.Finding {
	b.Helper()
	o, err := b.service.Overview(ctx)
	b.check(err)
	return slices.DeleteFunc(o.Reasons(), func(f ops.Finding) bool { return f.Code != code })
}

func (b *bulkFixture) explanation(ctx context.Context, row string) ops.Explanation {
	b.Helper()
	x, err := b.service.Explain(ctx, ops.DiagnosisRequest{ID: row})
	b.check(err)
	return x.Explanations[0]
}

func (f *fixture) wantText(what, got string, texts ...string) {
	f.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			f.Errorf("%s lacks %q: %s", what, text, got)
		}
	}
}

func TestInterruptionIsNoFailure(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addTask("mail", "PENDING", 0, "stopped: "+cause.Interrupted, -time.Hour)
		b.addTask("mail", "PENDING", 0, "deferred: publish canceled while the message was in flight", time.Hour)
		b.addTask("mail", "PENDING", 0, "deferred: "+cause.StillRunning+", which was interrupted", time.Hour)
		for _, ctx := range []context.Context{f.Context(), ops.WithMask(f.Context(), ops.Mask{All: true})} {
			equal(f, "current errors", len(b.reasons(ctx, "delivery-failing")), 0)
			var messages []string
			for _, r := range b.reasons(ctx, "tasks-interrupted") {
				messages = append(messages, string(r.Severity)+": "+r.Message)
			}
			equal(f, "the findings", strings.Join(messages, "|"),
				"info: 2 tasks were interrupted by a shutdown, and run again|info: 1 task waits for a handler that is still running")

			for row, want := range map[string]string{"1": "interrupted by a shutdown", "2": "interrupted by a shutdown", "3": "still running"} {
				x := b.explanation(ctx, row)
				trace, err := b.service.Trace(ctx, ops.DiagnosisRequest{ID: row})
				f.check(err)
				said := fmt.Sprint(x.Reasons, x.Advice.Text, x.Resend.Text)
				f.wantText("the explanation of task "+row, said, want)
				f.wantText("its trace", trace.Traces[0].Steps[1].Text, want)
				equal(f, "words for a failure of task "+row, regexp.MustCompile(`(?i)fail|error|repair`).FindString(said), "")
				equal(f, "it has a last failure", !x.Event.LastFailure.IsZero(), false)
			}
		}
	})
}

func TestAdviceAfterALostConnection(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const lost = "unreachable: " + cause.ConnectionLost
		b, ctx := stagedTasks(f), f.Context()
		b.addTask("mail", "FAILED", 3, lost+": EOF", 0)
		b.addTask("mail", "FAILED", 3, lost+": EOF", 0)
		b.addTask("mail", "PENDING", 1, lost+": EOF", time.Hour)
		failures, err := b.service.Failures(ctx, ops.FailuresRequest{})
		f.check(err)
		failed, advice := b.reasons(ctx, "failed-events")[0], failures.Groups[0].Advice
		_, remedy := failed.Brief()
		texts := map[string]string{"status": remedy, "doctor": failed.Fix, "failures": advice.Text,
			"explain": b.explanation(ctx, "1").Advice.Text, "the current error": b.reasons(ctx, "delivery-failing")[0].Fix}
		for what, text := range texts {
			f.wantText(what, text, "a task may crash", "one at a time")
		}
		equal(f, "a redrive is advised", strings.Contains(failed.Fix+failed.Next+remedy+advice.Text, "redrive"), false)
		advice.Text = "Any other sentence."
		equal(f, "it needs a review", advice.NeedsReview(), true)

		b.addTask("mail", "FAILED", 3, lost+": connection reset by peer", 0)
		_, remedy = b.reasons(ctx, "failed-events")[0].Brief()
		f.wantText("status with two errors", remedy, "a task may crash", "one at a time")
	})
}

func TestLateTypeFollowsFromItsOwnCause(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		for _, taskType := range []string{"Export", "Import"} {
			b.addTask(taskType, "PENDING", 1, "other: the disk is full", time.Hour)
		}
		b.addTask("Report", "PENDING", 1, "other: no such template", time.Hour)
		b.addTask("Sync", "PENDING", 0, "deferred: "+cause.StillRunning, time.Hour)
		o, err := b.service.Overview(f.Context())
		f.check(err)
		o.Status.Processes = []ops.Process{{Name: "w"}}
		o.Causes.Limits = []ops.Finding{{Code: "limit-reached", Destination: "tasks", Type: "Mail", Since: time.Now().Add(-time.Hour),
			Message: "60 tasks of type Mail wait on rate: 17/m", Fix: "raise it"}}
		for taskType, want := range map[string][]string{
			"Mail":   {"because limit-reached"},
			"":       {"because limit-reached"},
			"Import": {"because delivery-failing", "the disk is full"},
			"Report": {"because delivery-failing", "no such template"},
			"Sync":   {"because |", "if a handler hangs"},
			"Other":  {"because |"},
		} {
			o.SLA.Ages = []ops.SLAAge{{Destination: "tasks", Type: taskType, MaxAgeSeconds: 1, AgeSeconds: 3600, Breached: true}}
			var said string
			for _, r := range o.Reasons() {
				if said += r.Message + "\n"; r.Code == "sla-exceeded" {
					said += "because " + r.Because + "|" + r.Fix + "\n"
				}
			}
			f.wantText("the diagnosis of type "+taskType, said, want...)
		}
	})
}

func TestUniqueKeysOfTasks(t *testing.T) {
	onDatabases(t, databases, func(f *fixture) {
		b := stagedTasks(f)
		f.exec(`insert into outbox_tasks (task_type, unique_key, status) values ('a', 'acme', 'FAILED'), ('a', 'other', 'FAILED'), ('a', null, 'FAILED'), ('b', 'acme', 'PENDING')`)
		f.wantText("the finding", b.reasons(f.Context(), "failed-events")[0].Message, "3 a tasks have failed (2 hold unique keys")
		for where, want := range map[string]string{"key:acme": "1acme 4acme ", `key:""`: "3 ", "!key:acme": "2other 3 "} {
			page, err := b.service.Events(f.Context(), ops.EventsRequest{Where: where})
			f.check(err)
			var got string
			for _, e := range page.Events {
				got += e.Row + e.Key + e.Task.UniqueKey + " "
			}
			equal(f, where, got, want)
		}
	})
}
