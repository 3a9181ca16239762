package rowstore_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// costing returns the parameters for tasks of the type a that cost 600 each.
func costing(perSecond float64) onetype.Params {
	return onetype.Params{Type: "a", Cost: store.Rate{Name: "ai", Every: time.Duration(600 / perSecond * float64(time.Second)), PerSecond: perSecond}}
}

// expectDebt checks the time until the next start under costing. The test itself can have paid some of it.
func (db *database) expectDebt(t *testing.T, want time.Duration) {
	t.Helper()
	if debt := time.Until(time.UnixMicro(db.nextStart(t, "ai").Microseconds())); debt > want+time.Second || debt < want-20*time.Second {
		t.Fatalf("the debt is %v, want %v", debt, want)
	}
}

func TestDebtIsPaidAtTheHighestRateOfTheWorkers(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.exec(t, `insert into outbox_tasks (task_type) values ('a'), ('a'), ('a'), ('a')`)
		slow, fast := db.tasks(t, rowstore.OutboxTasks, 0), db.tasks(t, rowstore.OutboxTasks, 0)
		expectLimited(t, slow, costing(0.25), "1", "")
		db.expectDebt(t, 40*time.Minute)
		for range 3 {
			expectLimited(t, fast, costing(2.5), "", store.WaitCost)
			db.expectDebt(t, 4*time.Minute)
			expectLimited(t, slow, costing(0.25), "", store.WaitCost)
			db.expectDebt(t, 4*time.Minute)
		}
		noError(t, slow.AdjustCost(t.Context(), "ai", -20*time.Minute)) // half of its estimate
		db.expectDebt(t, 2*time.Minute)

		db.shiftRates(t, 2*time.Minute)
		expectLimited(t, slow, costing(0.25), "2", "") // a lowered rate applies from the next start
		db.expectDebt(t, 40*time.Minute)
		noError(t, fast.AdjustCost(t.Context(), "ai", 30*time.Minute)) // at the slow rate, this would exceed the longest debt
		db.expectDebt(t, 34*time.Minute)
	})
}

func TestDebtOfAnUnknownRateIsNotConverted(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.exec(t, `insert into outbox_tasks (task_type) values ('a'), ('a')`)
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		expectLimited(t, q, costing(1), "1", "")
		db.exec(t, `delete from outbox_task_rates where source like 'cost charges%'`) // A debt from before release 0.10.0 has no charge.
		expectLimited(t, q, costing(100), "", store.WaitCost)
		db.expectDebt(t, 10*time.Minute)
		_, err := db.open(t, rowstore.OutboxTasks).(store.Operator).Retry(t.Context(), store.Target{ID: "2"})
		noError(t, err)
		expectLimited(t, q, costing(100), "2", "")
	})
}

func TestRetryForgivesNoOrdinaryCharge(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 2, "a")
		q, operator := db.tasks(t, rowstore.OutboxTasks, 0), db.open(t, rowstore.OutboxTasks).(store.Operator)
		retry := func(row string, debt time.Duration) {
			t.Helper()
			if n, err := operator.Retry(t.Context(), store.Target{ID: row}); n != 1 {
				t.Fatal(n, err)
			}
			db.expectDebt(t, debt)
		}
		claimed, _ := expectLimited(t, q, costing(1), "1", "")
		retry("2", 10*time.Minute)

		noError(t, q.AdjustCost(t.Context(), "ai", 30*time.Minute))
		noError(t, q.End(t.Context(), claimed[0], store.Outcome{State: store.Failed, Attempts: 1}))
		retry("1", 40*time.Minute) // it had failed
		expectLimited(t, q, costing(2), "", store.WaitCost)
		retry("2", 5*time.Minute) // only the estimate remains, at the raised rate
		retry("2", 5*time.Minute)
	}, "Postgres", "MySQL", "SQLite")
}
