package ops_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// sample replaces the samples of a table with one of a running process.
func (f *fixture) sample(table, fields string) {
	f.exec(`delete from outbox_samples where tier = 0`)
	f.exec(fmt.Sprintf(`insert into outbox_samples values ('%s', 0, %d, 1, '{"span":1,"ttl":%d,%s}')`,
		table, time.Now().UnixMicro(), time.Hour, fields))
}

// claimAll claims the pending events of the destination main, and sends nothing.
func (f *fixture) claimAll() (store.Session, store.Lease) {
	ctx := f.Context()
	s, err := f.store.Join(ctx, store.JoinParams{Relay: "relay", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}}})
	f.check(err)
	f.Cleanup(func() { _ = s.Leave(ctx) })
	leases, err := s.Acquire(ctx, store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	f.check(err)
	c, err := s.Claim(ctx, store.ClaimParams{Lease: leases[0], MaxRecords: 100, MaxBytes: 1 << 20})
	f.check(err)
	f.check(s.Commit(ctx, store.CommitParams{Lease: leases[0], Start: []*store.Claim{c}}))
	return s, leases[0]
}

func TestDelayOfEventsIsNamedOrUnknown(t *testing.T) {
	t.Parallel()
	f := open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db"))
	f.enqueue(3)
	f.claimAll()
	late := f.monitored(ops.SLA{Destination: "main", MaxAge: time.Nanosecond})
	want := func(code, text string) {
		t.Helper()
		if r := f.reason(late, code); !strings.Contains(r.Message+"; "+r.Fix, text) {
			t.Errorf("%s lacks %q: %+v", code, text, r)
		}
	}
	want("sla-exceeded", "unknown, because no process records samples")

	waits := func(wait string) {
		f.sample("outbox_events", `"destinations":{"main":{"waits":[`+wait+`]}}`)
	}
	waits(`{"kind":"key","keys":["has caught up"],"key_count":1},{"kind":"of a later release"}`)
	want("sla-exceeded", "unknown, because the latest samples show no error and no limit")
	waits(`{"kind":"key","keys":["a b","c"],"key_count":7,"latency_ns":1234000000}`)
	want("key-busy", `in order on 7 keys, such as "a b"; the receiver takes 1.2s each`)
	waits(`{"kind":"setting","setting":"max_per_host","value":"64","replays":true}`)
	want("limit-reached", "3 events for main wait on max_per_host: 64 per relay; let the redrive or replay")
	equal(f, "the cause of the delay", f.reason(late, "sla-exceeded").Because, "limit-reached")
	equal(f, "the finding within the SLA", f.reason(f.monitored(), "limit-reached"), ops.Finding{})

	f.exec("drop table outbox_samples")
	report, err := f.monitored().Causes(f.Context(), ops.CausesRequest{})
	f.check(err)
	equal(f, "the reason without the table", report.Unmeasured, "the cause is unknown, because outbox_samples cannot be read; check this role's privileges")
}

func TestTypeThatHoldsAllSlotsIsNamedWithoutAnSLA(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addRunning(3)
		created := f.taskTimeAgo(time.Hour)
		if f.dialect == outrider.MySQL {
			created = `created_at - interval 1 hour`
		}
		f.exec(`update outbox_tasks set task_type = 'export', claimed_at = ` + f.taskTimeAgo(0) + `, started_at = ` + f.taskTimeAgo(time.Minute))
		f.exec(`update outbox_tasks set task_type = 'mail', status = 'PENDING', created_at = ` + created + ` where id = 3`)
		f.reportWorkers(workerReport(store.ReportedWait{Reason: store.WaitConcurrency},
			store.TaskLimits{Type: "export", WorkerConcurrency: 2}, store.TaskLimits{Type: "mail", WorkerConcurrency: 2}))

		limit := f.reason(b.service, "limit-reached")
		equal(f, "the message", limit.Message, "1 task of type mail waits on concurrency: 2 per process; type export has 2 of 2 running tasks")
		equal(f, "the fix", limit.Fix, "limit the concurrency of type export, raise that of worker app, or add workers: outrider list --state running")
	})
}

func TestEventsOfAStoppedRelayMayHaveBeenDelivered(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.enqueue(1)
		session, lease := f.claimAll()
		_, err := session.Release(f.Context(), lease, 0)
		f.check(err)
		f.enqueue(1)
		for row, want := range map[string]string{"1": "PENDING maybe", "2": "PENDING no"} {
			explained, err := f.monitored().Explain(f.Context(), ops.DiagnosisRequest{ID: row})
			f.check(err)
			x := explained.Explanations[0]
			equal(f, "row "+row, x.Event.State+" "+x.Resend.Delivered, want)
		}
	})
}

func TestGroupRateHasOneFindingForItsType(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addRunning(30)
		f.exec(`update outbox_tasks set task_type = 'sync', group_key = concat('g', id), claimed_at = ` + f.taskTimeAgo(0) + `, started_at = ` + f.taskTimeAgo(0))
		f.exec(`update outbox_tasks set status = 'PENDING' where id > 1`)
		f.exec(`update outbox_tasks set group_key = '' where id = 2`)
		f.exec(`update outbox_tasks set group_key = 'g1' where id = 3`)
		f.reportWorkers(workerReport(store.ReportedWait{Reason: store.WaitGroupRate, OfType: true},
			store.TaskLimits{Type: "sync", GroupConcurrency: 1, GroupRate: 1.0 / 3600}))

		status := store.Status{Destinations: []store.DestinationStatus{{Name: "tasks", Pending: store.Count{N: 29},
			HeldGroups: []store.GroupHold{{Type: "sync", Group: "g4", Remaining: time.Hour}}}}}
		report, err := b.service.CausesOf(f.Context(), status, ops.CausesRequest{})
		f.check(err)
		var messages []string
		for _, limit := range report.Limits {
			messages = append(messages, limit.Message)
		}
		equal(f, "the limits", strings.Join(messages, "\n"),
			"1 task of type sync waits on group_concurrency: 1 in group \"g1\"\n26 tasks of type sync wait on group_rate: 1/h per group")

		f.reportWorkers(workerReport(store.ReportedWait{Reason: store.WaitConcurrency},
			store.TaskLimits{Type: "sync", GroupConcurrency: 1, WorkerConcurrency: 1}))
		f.wantText("a full group of a full worker", b.explanation(f.Context(), "3").Reasons[0].Text,
			`on group_concurrency: 1 in group "g1"; worker app has also reached concurrency: 1`)
	})
}
