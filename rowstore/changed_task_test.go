package rowstore_test

import (
	"errors"
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func (db *database) priceTasks(t *testing.T) *rowstore.Tasks {
	t.Helper()
	table := db.createPrices(t, "prices")
	table.Status, table.ClaimedAt, table.Attempts, table.Error = &rowstore.Status{Publishing: "RUNNING", Failed: "FAILED"}, "since", "tries", "why"
	db.exec(t, `insert into prices (item, payload) values ('a', '0')`)
	return db.tasks(t, table, 0)
}

func TestTaskChangedWhileRunningRunsAgain(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		q, done := db.priceTasks(t), store.Outcome{State: store.Published}
		first := take(t, q)
		db.exec(t, `update prices set payload = '1'`)
		if err := q.Complete(t.Context(), db.DB, first, ""); !errors.Is(err, store.ErrFenced) {
			t.Fatalf("Complete of a changed task returned %v", err)
		}
		if err := q.End(t.Context(), first, done); err != nil {
			t.Fatal(err)
		}
		second := take(t, q)
		if second == nil || string(second.Payload) != "1" || second.ID == first.ID || second.Attempts != 1 {
			t.Fatalf("the second run is %+v", second)
		}
		if err := q.End(t.Context(), second, done); err != nil || db.text(t, `select status from prices`) != "PUBLISHED" {
			t.Errorf("the unchanged task was not completed: %v", err)
		}
	})
}

func TestTaskThatChangesItselfFails(t *testing.T) {
	t.Parallel()
	db := onSQLite(t)
	q, runs := db.priceTasks(t), 0
	for task := take(t, q); task != nil && runs < 20; task = take(t, q) {
		runs++
		db.exec(t, `update prices set payload = payload || 'x'`)
		if err := q.End(t.Context(), task, store.Outcome{State: store.Published}); err != nil {
			t.Fatal(err)
		}
	}
	if got := db.text(t, `select status || ' ' || substr(coalesce(why, ''), 1, 11) from prices`); runs != 5 || got != "FAILED row_changed" {
		t.Errorf("after %d runs, the task is %q", runs, got)
	}
}

// The worker keeps running while the table is truncated.
func TestRestartedRowIDsGetNewTaskIDs(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		q := db.priceTasks(t)
		first := take(t, q)
		if err := q.End(t.Context(), first, store.Outcome{State: store.Published}); err != nil {
			t.Fatal(err)
		}
		db.restartIDs(t, "prices")
		db.exec(t, `insert into prices (item, payload) values ('b', '2')`)
		if second := take(t, q); second.Row != first.Row || second.ID == first.ID {
			t.Errorf("rows %s and %s have the IDs %s and %s", first.Row, second.Row, first.ID, second.ID)
		}
	})
}

func TestTaskChangedByClaimOrRenewalRunsOnce(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.Status, table.ClaimedAt, table.Attempts, table.ClaimedBy = &rowstore.Status{Publishing: "RUNNING", Failed: "FAILED"}, "since", "tries", "why"
		db.stampOnUpdate(t)
		q := db.tasks(t, table, 0)
		for _, c := range []struct {
			renewals int
			edit     bool
			want     string
		}{{0, false, "PUBLISHED"}, {2, false, "PUBLISHED"}, {1, true, "PENDING"}} {
			db.exec(t, `insert into prices (item, payload) values ('a', '0')`)
			task := take(t, q)
			if c.edit {
				db.exec(t, `update prices set payload = '2' where id = `+task.Row)
			}
			for range c.renewals {
				_, err := q.Renew(t.Context(), task)
				noError(t, err)
			}
			noError(t, q.End(t.Context(), task, store.Outcome{State: store.Published}))
			if got := db.text(t, `select status from prices where id = `+task.Row); got != c.want {
				t.Errorf("%+v: the task is %s", c, got)
			}
		}
	})
}
