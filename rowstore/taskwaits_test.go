package rowstore_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestExtraAttemptIsCountedWhenItStarts(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, p *proxiedTasks) {
		for name, table := range map[string]rowstore.Table{
			"outbox_tasks":       rowstore.OutboxTasks,
			"failures":           jobTable(func(m *rowstore.Table) { m.AttemptsCount = "failures" }),
			"without claimed_by": jobTable(func(m *rowstore.Table) { m.ClaimedBy = "" }),
		} {
			p.exec(t, `delete from `+table.Name)
			p.insert(t, table.Name, 2, `'', null`)
			q := p.tasks(t, table, 0)
			// claim takes the first task again, as after a crash.
			claim := func(attempt int, uncounted bool) *store.Task {
				t.Helper()
				p.exec(t, `update `+table.Name+` set claimed_at = '20200101' where status = 'RUNNING'`)
				x, _, err := takeOne(t.Context(), q, onetype.Params{MaxAttempts: 1})
				if err != nil || x == nil || x.Attempts != attempt || x.Uncounted != uncounted {
					t.Fatalf("%s: claimed %+v, want attempt %d: %v", name, x, attempt, err)
				}
				return x
			}
			claim(1, false)
			p.exec(t, `update `+table.Name+` set status = 'FAILED' where status = 'PENDING'`)
			claim(2, true)
			claim(2, true)
			noError(t, q.CountAttempt(t.Context(), claim(2, true)))
			if name == "outbox_tasks" && strings.Count(p.text(t, `select errors from outbox_tasks where status = 'RUNNING'`), "worker_died") != 1 {
				t.Error("crashes before a start are recorded as failed attempts")
			}
			last := claim(3, true)
			noError(t, q.CountAttempt(t.Context(), last))
			noError(t, q.End(t.Context(), last, store.Outcome{State: store.Published, Attempts: 3}))
		}
	})
}

func TestReleaseAfterARequestToStopDiscardsTheTask(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "-")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		x := take(t, q)
		db.exec(t, `update outbox_tasks set cancel_requested_at = claimed_at`)
		noError(t, q.End(t.Context(), x, store.Outcome{State: store.Pending, Unstarted: true}))
		db.expectColumn(t, `select status from outbox_tasks where attempts = 0`, "DISCARDED")
	})
}

func TestGroupRateCountsFromThePacedStart(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "a a b b")
		q, began := db.tasks(t, rowstore.OutboxTasks, 0), time.Now()
		p := onetype.Params{Type: "sync", GroupEvery: time.Hour, Pace: store.Pace{After: 800 * time.Millisecond, Every: 100 * time.Millisecond}}
		tasks, _ := claimRated(t, q, p, 4)
		if len(tasks) != 2 {
			t.Fatalf("claimed %d tasks of two groups", len(tasks))
		}
		if tasks[0].Start.Sub(began) < 799*time.Millisecond || tasks[1].Start.Sub(tasks[0].Start) != p.Pace.Every {
			t.Errorf("the tasks start after %v and %v", tasks[0].Start.Sub(began), tasks[1].Start.Sub(began))
		}
		_, wait := expectLimited(t, q, p, "", store.WaitGroupRate)
		if gap := time.Now().Add(wait).Sub(began.Add(p.Pace.After)); gap < time.Hour-50*time.Millisecond {
			t.Errorf("the group's next start is %v after its last", gap)
		}
	})
}

func TestClaimReservesNoStartBeyondItsHorizon(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "- - - -")
		p := onetype.Params{Type: "sync", Rates: []store.Rate{{Every: 300 * time.Millisecond}}, Ahead: 100 * time.Millisecond}
		expectLimited(t, db.tasks(t, rowstore.OutboxTasks, 0), p, "1", "")
	})
}

// An application's transaction locks each task of one group while it runs, as a loop of cancellations does.
func TestLockedOutcomesDoNotStopOtherGroups(t *testing.T) {
	t.Parallel()
	const slots, tasks = 3, 30
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, p *proxiedTasks) {
		p.insert(t, "outbox_tasks", tasks, `'locked', null`)
		p.insert(t, "outbox_tasks", tasks, `'other', null`)
		tx := p.lockTasks(t, 0)
		var mu sync.Mutex
		var running, most, locked, calls int
		do := func(ctx context.Context, x *store.Task) (err error) {
			mu.Lock()
			running, calls = running+1, calls+1
			if most = max(most, running); x.Group == "locked" && tx != nil {
				locked++
				_, err = tx.ExecContext(ctx, `update outbox_tasks set error = 'locked' where id = `+x.Row)
			}
			mu.Unlock()
			p.text(t, `select 1`) // lets the handlers overlap
			mu.Lock()
			defer mu.Unlock()
			running--
			return err
		}
		for range 2 {
			work(t, task.Config{Tasks: p.tasks(t, rowstore.OutboxTasks, 0), Concurrency: slots, SharedConcurrency: slots, Types: map[string]task.Type{"mail": {Do: do}}})
		}
		p.until(t, "the other group is done", fmt.Sprint(`select count(*) = `, tasks, ` from outbox_tasks where status = 'DONE'`))
		mu.Lock()
		if locked < slots || locked > 2*(2*slots-1) {
			t.Errorf("%d outcomes wait for the lock", locked)
		}
		noError(t, tx.Commit())
		tx = nil
		mu.Unlock()
		p.until(t, "all are done", `select count(*) = 0 from outbox_tasks where status <> 'DONE'`)
		mu.Lock()
		defer mu.Unlock()
		if most > slots || calls != 2*tasks {
			t.Errorf("%d calls, and %d at once", calls, most)
		}
	})
}

func TestReportFreesOnlyTheSlotOfItsClaim(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, p *proxiedTasks) {
		for _, table := range []rowstore.Table{rowstore.OutboxTasks, jobTable(func(m *rowstore.Table) { m.ClaimedBy = "" })} {
			p.insert(t, table.Name, 3, `'', null`)
			q, params := p.tasks(t, table, 0), onetype.Params{Type: "mail", Concurrency: []store.TaskConcurrency{slotsOf("", 1)}}
			first, _ := expectLimited(t, q, params, "1", "")
			noError(t, q.ReportTroubles(t.Context(), map[*store.Task]store.TaskTrouble{first[0]: {Kind: store.TroubleUnrecorded, SlotFreed: true}}, time.Hour))
			second, _ := expectLimited(t, q, params, "2", "")
			noError(t, q.End(t.Context(), second[0], store.Outcome{State: store.Published, Attempts: 1}))
			noError(t, q.End(t.Context(), first[0], store.Outcome{State: store.Pending}))
			if table.ClaimedBy == "" {
				p.exec(t, `update jobs set status = 'FAILED' where id = 3`) // it would go first
			}
			expectLimited(t, q, params, "1", "")
			expectLimited(t, p.tasks(t, table, 0), params, "", store.WaitSharedConcurrency)
		}
	})
}

// A crash also leaves the claims whose outcomes waited for a lock, so more claims can expire than there are slots.
func TestRecoveryKeepsTheSharedLimit(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "- - - - - -")
		q, p := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "sync", Concurrency: []store.TaskConcurrency{slotsOf("", 2)}}
		takeBatch(t, q, 5)
		db.exec(t, `update outbox_tasks set claimed_at = `+db.taskTime(-time.Hour)+` where status = 'RUNNING'`)
		first, _ := expectLimited(t, q, p, "1", "")
		expectLimited(t, q, p, "2", "")
		expectLimited(t, q, p, "", store.WaitSharedConcurrency)
		p.Outcomes = []*store.TaskOutcome{{Task: first[0], Outcome: store.Outcome{State: store.Published, Attempts: 2}}}
		expectLimited(t, q, p, "3", "")
	})
}

func TestLargeClaimIsRecordedWhole(t *testing.T) {
	t.Parallel()
	const size = 101
	onProxiedTasks(t, testkit.Variants(t, serverKinds...), func(t *testing.T, p *proxiedTasks) {
		p.insert(t, "outbox_tasks", 3*size, `'', null`)
		q, params := p.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Size: size, AnyOrder: true}
		for _, x := range takeBatch(t, q, size) {
			params.Outcomes = append(params.Outcomes, &store.TaskOutcome{Task: x, Outcome: store.Outcome{State: store.Published, Attempts: 1}})
		}
		tx := p.lockTasks(t, 1)
		tasks, _, err := onetype.Take(t.Context(), q, params)
		noError(t, tx.Rollback())
		if err != nil || len(tasks) != size-1 || params.Outcomes[0].Recorded {
			t.Fatalf("claimed %d tasks beside one locked success: %v", len(tasks), err)
		}
		p.expectColumn(t, `select count(*) from outbox_tasks group by status order by status`, strings.TrimSpace(fmt.Sprintln(size-1, size+1, size)))
	})
}

// The claim reads the database's clock several round trips before it converts the paced start to that clock.
func TestSlowClaimDoesNotShortenTheIntervalOfAGroup(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, db *proxiedTasks) {
		db.insert(t, "outbox_tasks", 2, `'tenant', null`)
		q := db.distant.tasks(t, rowstore.OutboxTasks, 0)
		db.proxy.SetDelay(60 * time.Millisecond)
		p := onetype.Params{Type: "mail", GroupEvery: time.Hour, Pace: store.Pace{Every: time.Millisecond}}
		tasks, _ := claimRated(t, q, p, 1)
		_, wait := expectLimited(t, db.tasks(t, rowstore.OutboxTasks, 0), p, "", store.WaitGroupRate)
		if gap := time.Now().Add(wait).Sub(tasks[0].Start); gap < time.Hour-50*time.Millisecond {
			t.Errorf("the group's next start is %v after its last", gap)
		}
	})
}
