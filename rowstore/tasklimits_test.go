package rowstore_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// expectLimited claims once, and checks the rows, or the limit if there are none.
func expectLimited(t *testing.T, q store.Tasks, p onetype.Params, rows string, reached store.WaitReason) (tasks []*store.Task, wait time.Duration) {
	t.Helper()
	p.Size = 10
	tasks, why, err := onetype.Take(t.Context(), q, p)
	noError(t, err)
	expectRows(t, tasks, rows)
	if len(tasks) == 0 && why.Reason != reached {
		t.Fatalf("the claim has reached %+v, want %q", why, reached)
	}
	return tasks, why.For
}

func slotsOf(name string, limit int, types ...string) store.TaskConcurrency {
	return store.TaskConcurrency{Name: name, Types: types, Limit: limit}
}

func (db *database) shiftRates(t *testing.T, by time.Duration) {
	t.Helper()
	db.exec(t, fmt.Sprint(`update outbox_task_rates set next_at = next_at - `, by.Microseconds(), ` where next_at > 0`))
}

func TestSharedSlotsCountTheWorkersTypes(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 3, "a", "b", "other")
		q, worker := db.tasks(t, rowstore.OutboxTasks, 0), slotsOf("", 3, "a", "b")
		a := onetype.Params{Type: "a", Concurrency: []store.TaskConcurrency{worker, slotsOf("a", 2, "a")}}
		b := onetype.Params{Type: "b", Concurrency: []store.TaskConcurrency{worker}}
		expectLimited(t, q, onetype.Params{Type: "other"}, "7 8 9", "")
		running, _ := expectLimited(t, q, a, "1 2", "")
		if _, why, _ := onetype.Take(t.Context(), q, a); why != (store.TakeWait{Reason: store.WaitSharedConcurrency, OfType: true}) {
			t.Error("the claim does not name the type's limit")
		}
		expectLimited(t, q, b, "4", "")
		expectLimited(t, q, b, "", store.WaitSharedConcurrency)

		b.Outcomes = []*store.TaskOutcome{{Task: running[0], Outcome: store.Outcome{State: store.Published, Attempts: 1}}}
		expectLimited(t, q, b, "5", "")
	}, "Postgres", "MySQL", "SQLite")
}

func TestSharedSlotsHoldAcrossWorkers(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		const limit, total = 3, 60
		addOfTypes(t, o, db, 2*total, "a")
		var running, done atomic.Int64
		var workers sync.WaitGroup
		for range 4 {
			q := db.tasks(t, rowstore.OutboxTasks, 0)
			workers.Go(func() {
				for done.Load() < total && !t.Failed() {
					x, _, err := takeOne(t.Context(), q, onetype.Params{Concurrency: []store.TaskConcurrency{slotsOf("", limit)}})
					if x == nil {
						noError(t, err)
						continue
					}
					if n := running.Add(1); n > limit {
						t.Errorf("%d tasks are running", n)
					}
					db.text(t, `select 1`)
					running.Add(-1)
					noError(t, q.End(t.Context(), x, store.Outcome{State: store.Published, Attempts: 1}))
					done.Add(1)
				}
			})
		}
		workers.Wait()
	}, "Postgres", "MySQL")
}

func TestCrashedAndInterruptedTasksKeepTheirSharedSlots(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 3, "low", "high")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		p := onetype.Params{Type: "low", Concurrency: []store.TaskConcurrency{slotsOf("", 1)}}
		claimed, _ := expectLimited(t, q, p, "1", "")
		noError(t, q.End(t.Context(), claimed[0], store.Outcome{State: store.Waiting, Interrupted: true, KeepSlot: time.Hour}))
		expectLimited(t, q, onetype.Params{Type: "high", Concurrency: p.Concurrency}, "", store.WaitSharedConcurrency)

		p.YieldTo = []onetype.Params{{Type: "high"}} // a higher type must not prevent the end of the task
		expectLimited(t, q, p, "1", "")
		db.expireClaims(t)
		claimed, _ = expectLimited(t, q, p, "1", "")
		noError(t, q.End(t.Context(), claimed[0], store.Outcome{State: store.Published, Attempts: 2}))
		if _, wait := expectLimited(t, q, p, "", store.WaitPriority); wait == 0 {
			t.Error("the lower type has not yielded the free slot")
		}
		p.YieldTo[0].Rates = []store.Rate{{Name: "high", Every: time.Hour}}
		expectLimited(t, q, p.YieldTo[0], "4", "")
		db.exec(t, `update outbox_tasks set status = 'DONE' where id = 4`)
		db.shiftRates(t, time.Hour)
		expectLimited(t, q, p, "", store.WaitPriority) // the higher type's next start is due
	})
}

func TestAdoptedTableCountsOnlyUnexpiredClaims(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"Postgres", "MySQL"}, func(t *testing.T, p *proxiedTasks) {
		p.insert(t, "jobs", 5, `'', null`)
		q, params := p.tasks(t, jobTable(), 0), onetype.Params{Type: "mail", Concurrency: []store.TaskConcurrency{slotsOf("", 2, "mail", "site")}}
		claimed, _ := expectLimited(t, q, params, "1 2", "")
		expectLimited(t, q, params, "", store.WaitSharedConcurrency)
		p.exec(t, `update jobs set claimed_at = '2020-01-01', task_type = 'site' where id = 1`) // this worker would recover a mail first
		expectLimited(t, q, params, "3", "")

		params.Outcomes = []*store.TaskOutcome{{Task: claimed[0], Outcome: store.Outcome{State: store.Published, Attempts: 1}}}
		expectLimited(t, q, params, "", store.WaitSharedConcurrency) // the expired claim had no slot to free
	})
}

func TestClaimDoesNotYieldToATypeAtItsOwnLimit(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		for i, high := range []onetype.Params{
			{Type: "slots", Concurrency: []store.TaskConcurrency{slotsOf("slots", 1, "slots")}},
			{Type: "cost", Cost: store.Rate{Every: time.Hour}},
			{Type: "groups", GroupEvery: time.Hour},
		} {
			add(t, o, db, 3, outrider.Task{Type: high.Type, Group: "a"}, outrider.Task{Type: high.Type, Group: "a"}, outrider.Task{Type: "low"})
			low := onetype.Params{Type: "low", Rates: []store.Rate{{Every: time.Microsecond}}, YieldTo: []onetype.Params{high}}
			expectLimited(t, q, low, "", store.WaitPriority)
			expectLimited(t, q, high, strconv.Itoa(3*i+1), "")
			expectLimited(t, q, low, strconv.Itoa(3*i+3), "")
		}
	})
}

func TestReportsMoveTheNextStartOfACost(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 9, "a")
		q, p := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "a", Cost: store.Rate{Name: "ai", Every: 10 * time.Minute}}
		expectLimited(t, q, p, "1", "")
		if _, wait := expectLimited(t, q, p, "", store.WaitCost); wait <= 0 || wait > time.Second {
			t.Errorf("the worker would not notice a refund for %v", wait)
		}
		before := db.nextStart(t, "ai")
		noError(t, q.AdjustCost(t.Context(), "ai", 5*time.Minute))
		noError(t, q.AdjustCost(t.Context(), "ai", -7*time.Minute))
		if moved := db.nextStart(t, "ai") - before; moved != -2*time.Minute {
			t.Errorf("the next start has moved by %v", moved)
		}
		noError(t, q.AdjustCost(t.Context(), "ai", -9*time.Minute))
		expectLimited(t, q, p, "2", "")
		if moved := db.nextStart(t, "ai") - before; moved != -time.Minute {
			t.Errorf("the next start has moved by %v, although a minute of the refund was unused", moved)
		}

		db.shiftRates(t, 24*time.Hour) // an idle time pays for nothing
		for range 3 {
			noError(t, q.AdjustCost(t.Context(), "ai", 40*time.Minute))
		}
		db.shiftRates(t, 59*time.Minute)
		expectLimited(t, q, p, "", store.WaitCost)
		db.shiftRates(t, time.Minute+time.Second)
		expectLimited(t, q, p, "3", "")
	}, "Postgres", "MySQL", "SQLite")
}

func TestRefundsAllowABurstButIdlenessDoesNot(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 9, "a")
		q, p := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "a", Cost: store.Rate{Every: time.Minute}}
		expectLimited(t, q, p, "1", "")
		testkit.Until(t, "a claim that follows a refund at once", func() bool {
			expectLimited(t, q, p, "", store.WaitCost)
			noError(t, q.AdjustCost(t.Context(), "", -time.Hour))
			tasks, _ := claimRated(t, q, p, 5)
			if len(tasks) > 2 {
				t.Fatalf("%d tasks start at once", len(tasks))
			}
			return len(tasks) == 2
		})
		db.shiftRates(t, time.Hour)
		if tasks, _ := claimRated(t, db.tasks(t, rowstore.OutboxTasks, 0), p, 5); len(tasks) != 1 {
			t.Errorf("%d tasks start after an idle hour", len(tasks))
		}
	})
}

func TestLowerTypeDoesNotDelayTheNextStartOfAHigherOne(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		shared := store.Rate{Name: "worker", Every: time.Hour}
		for _, high := range []onetype.Params{
			{Type: "rated", Rates: []store.Rate{{Name: "rated", Every: 90 * time.Minute}}},
			{Type: "grouped", GroupEvery: 90 * time.Minute},
		} {
			db.exec(t, `delete from outbox_task_rates`)
			add(t, o, db, 3, outrider.Task{Type: high.Type, Group: "a"}, outrider.Task{Type: high.Type, Group: "a"}, outrider.Task{Type: "low"})
			q, low := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "low", Rates: []store.Rate{shared}, YieldTo: []onetype.Params{high}}
			high.Rates = append([]store.Rate{shared}, high.Rates...)
			if tasks, _ := claimRated(t, q, high, 1); len(tasks) != 1 {
				t.Fatalf("%s has not started", high.Type)
			}
			db.shiftRates(t, time.Hour)
			expectLimited(t, q, low, "", store.WaitPriority)
			low.Rates[0].Every = 20 * time.Minute
			if tasks, _ := claimRated(t, q, low, 1); len(tasks) != 1 {
				t.Errorf("the lower type yields a start that ends before %s can start", high.Type)
			}
		}
	})
}

func TestRetryEndsTheDebtOfItsWorker(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 2, "a", "b", "exempt")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		a := onetype.Params{Type: "a", Cost: store.Rate{Name: "first", Every: time.Minute}}
		b := onetype.Params{Type: "b", Cost: store.Rate{Name: "second", Every: time.Minute}}
		expectLimited(t, q, a, "1", "")
		expectLimited(t, q, b, "3", "")
		noError(t, q.AdjustCost(t.Context(), "first", time.Hour))
		noError(t, q.AdjustCost(t.Context(), "second", time.Hour))
		db.shiftRates(t, time.Minute)
		operator := db.open(t, rowstore.OutboxTasks).(store.Operator)
		retry := func(row string) {
			t.Helper()
			_, err := operator.Retry(t.Context(), store.Target{ID: row})
			noError(t, err)
		}
		retry("5")
		expectLimited(t, q, a, "", store.WaitCost)
		retry("2")
		expectLimited(t, q, b, "", store.WaitCost)
		expectLimited(t, q, a, "2", "")
	})
}

func TestGroupIsClaimedOnceItsStartIsDue(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "a a a b b - -")
		db.exec(t, `insert into outbox_tasks (task_type, group_key, priority) values ('sync', 'a ', -1), ('sync', 'c', -1)`)
		q, p := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "sync", GroupEvery: time.Hour}
		claimed, _ := expectLimited(t, q, p, "4 1 6 7", "")
		expectLimited(t, q, p, "9", "")
		if _, wait := expectLimited(t, q, p, "", store.WaitGroupRate); wait < 50*time.Minute || wait > time.Hour {
			t.Errorf("the next start is in %v", wait)
		}
		noError(t, q.End(t.Context(), claimed[0], store.Outcome{State: store.Pending, Unstarted: true}))
		expectLimited(t, q, p, "4", "") // a released task returns its start

		p.GroupEvery = time.Minute // a raised rate applies after one of its intervals
		expectLimited(t, q, p, "", store.WaitGroupRate)
		db.shiftRates(t, time.Minute)
		expectLimited(t, q, p, "2 5", "")
	})
}

func TestGroupsHoldAndRateAreDistinct(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		db.addGrouped(t, 0, "a a")
		q, p := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "sync", GroupEvery: time.Minute}
		claimed, _ := expectLimited(t, q, p, "1", "")
		noError(t, q.End(t.Context(), claimed[0], store.Outcome{State: store.Waiting, Deferred: true, Class: "throttled", Due: time.Hour, GroupHold: time.Hour}))
		if n, err := db.open(t, rowstore.OutboxTasks).(store.Operator).Retry(t.Context(), store.Target{ID: "1"}); n != 1 {
			t.Fatal(n, err)
		}
		expectLimited(t, q, p, "", store.WaitGroupRate)
		db.shiftRates(t, time.Minute)
		expectLimited(t, q, p, "1", "")
	})
}

func TestRecoveredTaskCountsTowardItsGroupsRate(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		db.addGrouped(t, 0, "a a")
		q, p := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "sync", GroupEvery: time.Hour}
		expectLimited(t, q, p, "1", "")
		db.expireClaims(t)
		db.shiftRates(t, 40*time.Minute)
		expectLimited(t, q, p, "1", "")
		db.shiftRates(t, 40*time.Minute)
		expectLimited(t, q, p, "", store.WaitGroupRate)
	})
}

func TestClaimsContinueAfterThousandsOfWaitingGroups(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		groups := testkit.Form(1200, 5000)
		var values []string
		for i := range 2 * groups {
			values = append(values, fmt.Sprintf(`('sync', 'g%04d')`, i%groups))
		}
		db.exec(t, `insert into outbox_tasks (task_type, group_key) values `+strings.Join(values, `,`))
		q, p := db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: "sync", GroupEvery: time.Hour}
		started := map[string]int{}
		for len(started) < groups {
			tasks, _ := claimRated(t, q, p, 400)
			for _, x := range tasks {
				if started[x.Group]++; started[x.Group] > 1 {
					t.Fatalf("the group %s has started twice", x.Group)
				}
			}
		}
		for _, group := range []string{"a", "g0600x", "z"} {
			db.addGrouped(t, 0, group)
			var waited time.Duration
			tasks, wait := claimRated(t, q, p, 10)
			for ; len(tasks) == 0 && waited < 3*time.Second; tasks, wait = claimRated(t, q, p, 10) {
				waited += max(wait, time.Millisecond)
			}
			if !slices.EqualFunc(tasks, []string{group}, func(x *store.Task, group string) bool { return x.Group == group }) {
				t.Fatalf("claimed %v after waits of %v, want the task of the group %s", tasks, waited, group)
			}
		}

		db.addGrouped(t, 0, strings.Repeat("- ", 100)+"g0600y") // they neither wait for the round, nor keep it from that group
		for found := false; !found; {
			tasks, _ := claimRated(t, q, p, 3)
			if len(tasks) != 3 {
				t.Fatalf("claimed %d tasks, although some have no group", len(tasks))
			}
			found = slices.ContainsFunc(tasks, func(x *store.Task) bool { return x.Group != "" })
		}

		db.exec(t, `delete from outbox_tasks`)
		db.shiftRates(t, time.Hour)
		q = db.tasks(t, rowstore.OutboxTasks, 0)
		for range 1 + groups/100 {
			expectLimited(t, q, p, "", "")
		}
		db.expectColumn(t, `select count(*) from outbox_task_rates where source like 'group rates%'`, "0")
	})
}
