package rowstore_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// expireClaims has the effect of a crash of all workers.
func (db *database) expireClaims(t *testing.T) {
	t.Helper()
	db.exec(t, `update outbox_tasks set claimed_at = `+db.taskTime(-time.Hour)+` where status = 'RUNNING'`)
}

func TestReplacementWaitsForItsTimeAfterACrash(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		q, keys := db.tasks(t, rowstore.OutboxTasks, time.Hour), []string{"tomorrow", "moved", "canceled", "now"}
		for _, delay := range []time.Duration{0, 24 * time.Hour} {
			for _, key := range keys {
				_, err := o.ReplaceTask(t.Context(), outrider.WithoutTransaction(db.DB), outrider.Task{Type: "sync", Unique: key, Delay: delay})
				noError(t, err)
			}
			claimAll(t, q, 4, 0)
		}
		for key, delay := range map[string]time.Duration{"moved": time.Hour, "now": 0} {
			_, err := o.MoveTask(t.Context(), outrider.WithoutTransaction(db.DB), "sync", key, outrider.Due{Delay: delay})
			noError(t, err)
		}
		_, err := o.CancelTask(t.Context(), outrider.WithoutTransaction(db.DB), "sync", "canceled")
		noError(t, err)
		db.expireClaims(t)
		if next := claimAll(t, q, 4, 0); len(next) != 1 || next[0].AggregateID != "now" || next[0].Again || next[0].Attempts != 1 {
			t.Errorf("claimed %+v", next)
		}
		db.expectColumn(t, `select status from outbox_tasks where errors is null order by id`, "PENDING PENDING DISCARDED RUNNING")
	})
}

func TestInterruptedTaskKeepsItsSlot(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "a a")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		// step claims the first task as its first attempt, while the second one waits.
		step := func(o store.Outcome) {
			t.Helper()
			claimed := claimAll(t, q, 2, 1)
			if expectRows(t, claimed, "1"); claimed[0].Attempts != 1 {
				t.Fatalf("it is attempt %d", claimed[0].Attempts)
			}
			noError(t, q.End(t.Context(), claimed[0], o))
		}
		running := store.Outcome{State: store.Waiting, Class: rowstore.ClassDeferred, Message: "running", Due: time.Hour, KeepSlot: time.Hour}
		interrupted := running
		interrupted.Interrupted = true
		step(interrupted)
		step(store.Outcome{State: store.Pending}) // the next worker is paused before it sends the task
		step(running)
		db.expectColumn(t, `select status from outbox_tasks order by id`, "RUNNING PENDING")
		db.expireClaims(t)
		step(interrupted)

		running.KeepSlot = time.Microsecond
		step(running)
		if db.dialect == outrider.SQLite { // its clock has milliseconds
			db.until(t, "the clock has advanced", `select `+sqldb.SQLiteNow+` > `+db.text(t, `select `+sqldb.SQLiteNow))
		}
		step(running) // the timeout has passed
		expectRows(t, claimAll(t, q, 2, 1), "2")
		db.expectColumn(t, `select count(*) from outbox_tasks where status = 'PENDING' and attempts = 0
			and errors like '%"interrupted":true%"interrupted":true%' and errors not like '%worker_died%'`, "1")
	})
}

func TestOnlyALimitedGroupHasSlots(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		for _, c := range []struct {
			group       string
			limit       int
			interrupted bool
		}{{"-", 1, true}, {"a", 0, true}, {"b", 1, false}} {
			db.addGrouped(t, 0, c.group)
			outcome := store.Outcome{State: store.Waiting, Due: time.Hour, KeepSlot: time.Hour, Interrupted: c.interrupted}
			noError(t, q.End(t.Context(), claimAll(t, q, 1, c.limit)[0], outcome))
		}
		db.expectColumn(t, `select status from outbox_tasks`, "PENDING PENDING PENDING")
	})
}

func TestClaimYieldsOnlyToATypeThatWaitsForTheSharedRate(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		db.exec(t, `insert into outbox_tasks (task_type) values ('low'), ('low'), ('low'), ('low')`)
		low := func(want bool, higher onetype.Params) {
			t.Helper()
			higher.Type = "sync"
			x, wait, err := takeOne(t.Context(), q, onetype.Params{Type: "low", Rates: []store.Rate{{Every: time.Microsecond}}, YieldTo: []onetype.Params{higher}})
			if err != nil || (x != nil) != want || !want && wait == 0 {
				t.Fatalf("claimed %v, and waits %v: %v", x, wait, err)
			}
		}
		low(true, onetype.Params{}) // no higher task exists
		db.addGrouped(t, 0, "a a a")
		own := []store.Rate{{Name: "sync", Every: time.Hour}}
		low(false, onetype.Params{Rates: own, GroupLimit: 1})
		first, _, err := takeOne(t.Context(), q, onetype.Params{Type: "sync", Rates: own})
		noError(t, err)
		low(true, onetype.Params{Rates: own})
		low(true, onetype.Params{GroupLimit: 1})
		low(false, onetype.Params{GroupLimit: 2})
		noError(t, q.End(t.Context(), first, store.Outcome{State: store.Waiting, Hold: time.Hour}))
		low(true, onetype.Params{})
	})
}

func TestClaimRecordsSuccesses(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "- - - - - - - - -")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		// exchange offers all tasks, and returns those that remain claimed.
		exchange := func(tasks []*store.Task, want string) (claimed []*store.Task) {
			t.Helper()
			batch := onetype.Params{Size: len(tasks)}
			for _, x := range tasks {
				batch.Outcomes = append(batch.Outcomes, &store.TaskOutcome{Task: x, Outcome: store.Outcome{State: store.Published, Attempts: 1}})
			}
			next, _, err := onetype.Take(t.Context(), q, batch)
			noError(t, err)
			for _, s := range batch.Outcomes {
				if !s.Recorded {
					claimed = append(claimed, s.Task)
				}
			}
			claimed = append(claimed, next...)
			expectRows(t, claimed, want)
			return claimed
		}
		claimed := exchange(takeBatch(t, q, 3), "4 5 6")
		db.exec(t, `update outbox_tasks set claimed_by = 'another' where id = 5`)
		claimed = exchange(claimed, "5 7 8")[1:]

		db.exec(t, `update outbox_tasks set max_attempts = 1 where id in (1, 8)`)
		db.exec(t, `create unique index one_done on outbox_tasks (status, max_attempts)`)
		exchange(claimed, "7 8") // End isolates the row that is rejected
		db.expectColumn(t, `select id from outbox_tasks where status = 'DONE' order by id`, "1 2 3 4 6")
	})
}

func TestTypesTakeTurnsBeforeAClaimIsRecovered(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		db.exec(t, `insert into outbox_tasks (task_type) values ('a'), ('a'), ('a'), ('b'), ('b'), ('c')`)
		q, order := db.tasks(t, rowstore.OutboxTasks, 0), ""
		for x := take(t, q); x != nil; x = take(t, q) {
			order += x.Type
		}
		db.expireClaims(t)
		if recovered := take(t, q); order != "abcaba" || recovered == nil || !recovered.Again {
			t.Errorf("the order is %s, and then %+v", order, recovered)
		}
	})
}
