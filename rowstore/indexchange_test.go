package rowstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// afterEachIndexChange adds a row after each change, and calls the function that open has returned. Only its first call may fail.
func afterEachIndexChange(t *testing.T, open func(*testing.T, *database) func() (row string, err error)) {
	t.Helper()
	for hidden, connect := range map[string]func(testing.TB) *database{"invisible": onMySQL, "ignored": onMariaDB} {
		t.Run(hidden, func(t *testing.T) {
			t.Parallel()
			db := connect(t)
			db.exec(t, guardedDDL)
			db.exec(t, `create index a on guarded (status, claimed_at)`)
			process := open(t, db)
			for id, change := range []string{
				`add index b (status, claimed_at, id), drop index a`,
				`rename index b to a`,
				`rename index a to c`,
				`alter index c ` + hidden,
				`drop index c`,
				`drop primary key, add unique (id)`,
			} {
				db.exec(t, `alter table guarded `+change)
				db.exec(t, `insert into guarded (id) values (?)`, id+1)
				row, err := process()
				if err != nil {
					row, err = process()
				}
				if err != nil || row != fmt.Sprint(id+1) {
					t.Fatalf("after %s: row %q, error %v", change, row, err)
				}
			}
		})
	}
}

func TestRelayContinuesAfterAnIndexChange(t *testing.T) {
	t.Parallel()
	afterEachIndexChange(t, func(t *testing.T, db *database) func() (string, error) {
		o := newLeaseOwner(t, db.open(t, guarded(true)))
		return func() (string, error) {
			c, err := o.Claim(t.Context(), store.ClaimParams{Lease: o.lease, MaxRecords: 1, MaxBytes: 1 << 20})
			if err != nil || len(c.Records) == 0 {
				return "", err
			}
			noError(t, o.Commit(t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{c}}))
			return c.Records[0].Row, o.Commit(t.Context(), o.settlement(c))
		}
	})
}

func TestWorkerContinuesAfterAnIndexChange(t *testing.T) {
	t.Parallel()
	afterEachIndexChange(t, func(t *testing.T, db *database) func() (string, error) {
		q := db.tasks(t, guarded(true), time.Hour)
		return func() (string, error) {
			task, _, err := takeOne(t.Context(), q, onetype.Params{})
			if task == nil {
				return "", err
			}
			return task.Row, q.End(t.Context(), task, store.Outcome{State: store.Published})
		}
	})
}

func TestPrioritiesApplyAfterTheReadyIndexChanges(t *testing.T) {
	t.Parallel()
	for _, change := range []string{`alter index %s invisible`, `rename index %s to other`, `drop index %s`} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			db := connectTo(t, testdb.EnvMySQL, testdb.MySQL(t))
			_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks})
			noError(t, err)
			q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
			expectRows(t, claimAll(t, q, 1, 0), "")
			db.exec(t, `alter table outbox_tasks `+fmt.Sprintf(change, `outbox_tasks_ready_idx`))
			_, _, _ = onetype.Take(t.Context(), q, onetype.Params{}) // one call may fail
			db.addGrouped(t, 0, "a")
			db.addGrouped(t, 5, "b")
			expectRows(t, claimAll(t, q, 1, 0), "2 1")
		})
	}
}
