package ops_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
)

// adoptedJobs has a retry that has been due for nine minutes in row 1, and a new task in row 2.
func adoptedJobs(f *fixture) rowstore.Table {
	f.migrate(migrate.Rows)
	f.exec(`create table jobs (id text primary key, kind text, status text, attempts integer, error text, created_at integer, claimed_at integer, run_at integer)`)
	f.exec(fmt.Sprintf(`insert into jobs values ('1', 'mail', 'PENDING', 1, 'other: no such site', %s, %s, %s), ('2', 'mail', 'PENDING', 0, null, %s, null, null)`,
		f.taskTimeAgo(time.Hour), f.taskTimeAgo(10*time.Minute), f.taskTimeAgo(9*time.Minute), f.taskTimeAgo(0)))
	return rowstore.Table{Name: "jobs", Type: "kind", Unordered: true, Workers: true, Unit: "us", Attempts: "attempts", Error: "error", CreatedAt: "created_at",
		ClaimedAt: "claimed_at", StuckAfter: time.Minute, RetryDelays: map[string]time.Duration{"": time.Minute},
		Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED", Discarded: "DISCARDED"}}
}

func (f *fixture) openJobs(table rowstore.Table) *bulkFixture {
	s, err := sqlitestore.OpenTable(f.Context(), sqlitestore.Config{Path: f.dsn}, table)
	f.check(err)
	f.Cleanup(func() { s.Close() })
	return withoutWorker(f, table.Name, s)
}

func TestStarvedRetryRunsWithTheAdvisedClaimOrder(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*rowstore.Table)
		order  string
	}{
		"time of creation":  {func(*rowstore.Table) {}, "created_at"},
		"next_attempt":      {func(m *rowstore.Table) { m.NextAttempt = "run_at" }, "created_at"},
		"only an order":     {func(m *rowstore.Table) { m.CreatedAt, m.Order = "", []string{"created_at", "kind"} }, "created_at, kind"},
		"no sign of an age": {func(m *rowstore.Table) { m.CreatedAt = "" }, "claimed_at nulls last"},
	} {
		t.Run(name, func(t *testing.T) {
			f := openDatabase(t, "sqlite")
			table := adoptedJobs(f)
			c.change(&table)
			f.exec(`insert into jobs (id, kind, status, attempts, created_at, claimed_at) select '3', kind, 'RUNNING', 0, created_at, created_at from jobs where id = '2'`)
			b := f.openJobs(table)
			starved := f.reason(b.service, "retries-starved")
			cause, remedy := starved.Brief()
			equal(f, "the cause", cause, "1 task is due after a retry delay or snooze, but waits behind all new tasks")
			equal(f, "the blame on the handler", f.reason(b.service, "delivery-failing"), ops.Finding{})
			if table.CreatedAt != "" {
				equal(f, "the cause of the delay", f.reason(b.service, "sla-exceeded").Because, "retries-starved")
			}
			report, err := b.service.Diagnose(f.Context(), ops.DoctorRequest{})
			f.check(err)
			f.wantText("the doctor's report", fmt.Sprint(report.Findings), "retries-starved", "claim_order: ["+c.order+"]")
			f.wantText("the retry's explanation", fmt.Sprint(b.explanation(f.Context(), "1").Reasons), "retries_starved", "claim_order: ["+c.order+"]", "no such site")
			equal(f, "the new task starves", strings.Contains(fmt.Sprint(b.explanation(f.Context(), "2").Reasons), "retries_starved"), false)

			table.ClaimOrder = strings.Split(regexp.MustCompile(`claim_order: \[(.*)]`).FindStringSubmatch(remedy)[1], ", ")
			b = f.openJobs(table)
			equal(f, "the finding with that order", f.reason(b.service, "retries-starved"), ops.Finding{})
			jobs, ok := b.events.(interface {
				Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
			})
			equal(f, "the store has tasks", ok, true)
			queue, err := jobs.Tasks(f.Context(), "tasks", time.Minute)
			f.check(err)
			claimed, _, err := onetype.Take(f.Context(), queue, onetype.Params{})
			f.check(err)
			equal(f, "the first task", claimed[0].Row, "1")
		})
	}
}

func TestRetryStarvesOnlyBehindANewTask(t *testing.T) {
	t.Parallel()
	f := openDatabase(t, "sqlite")
	b := f.openJobs(adoptedJobs(f))
	f.exec(`update jobs set kind = 'export' where id = '2'`)
	starvesUnder := func(workers ...ops.DeliverySettings) bool {
		s, err := ops.NewService(ops.ServiceConfig{Store: b.events, DB: f.db, Dialect: f.dialect, Table: "jobs", Tasks: true, Settings: workers})
		f.check(err)
		starves := f.reason(s, "retries-starved").Code != ""
		equal(f, "the error is reported", f.reason(s, "delivery-failing").Code != "", !starves)
		return starves
	}
	anyType := ops.DeliverySettings{Destination: "tasks"}
	equal(f, "a worker for all types", starvesUnder(anyType), true)
	equal(f, "a worker that lists them", starvesUnder(ops.DeliverySettings{Destination: "tasks", Type: "mail"}, ops.DeliverySettings{Destination: "tasks", Type: "export"}), false)
	f.exec(`delete from jobs where id = '2'`)
	equal(f, "no new task", starvesUnder(anyType), false)
}

func TestExpiredClaimIsNamedWhileOtherTasksRun(t *testing.T) {
	t.Parallel()
	f := openDatabase(t, "sqlite")
	b := f.openJobs(adoptedJobs(f))
	f.exec(`update jobs set status = 'RUNNING', claimed_at = coalesce(claimed_at, created_at)`)
	equal(f, "the finding", f.reason(b.service, "stuck-publishing").Message, "1 task has an expired claim, and no worker has taken over")
	x := b.explanation(f.Context(), "1")
	f.wantText("the explanation", fmt.Sprint(x.Reasons, x.Resend.Text), "stuck_publishing", "the claim expired 9m", "Its claim has expired")
	x = b.explanation(f.Context(), "2")
	equal(f, "the running task has expired", strings.Contains(fmt.Sprint(x.Reasons, x.Resend.Text), "expired"), false)
}
