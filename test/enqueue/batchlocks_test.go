package enqueue

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestMySQLMissingBatchBlocksNoOtherBatch(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		o, ctx, tx := mustNew(t, my), t.Context(), beginAt(t, db, sql.LevelRepeatableRead)
		member := outrider.Task{Type: "T", MemberKey: "1"}
		_, addErr := o.AddToBatch(ctx, tx, "b5", member)
		_, parentErr := o.AddBatch(ctx, tx, outrider.Batch{Name: "child", Parent: "b7", Then: &outrider.Task{Type: "T"}})
		if !errors.Is(addErr, outrider.ErrBatchClosed) || !errors.Is(parentErr, outrider.ErrBatchClosed) {
			t.Fatal(addErr, parentErr)
		}
		if _, found, err := o.FindBatch(ctx, tx, "b5"); found || err != nil {
			t.Fatal(found, err)
		}
		for _, name := range []string{"0", "b4", "b6", "b8", "z"} {
			if _, err := o.AddBatch(ctx, outrider.WithoutTransaction(db), outrider.Batch{Name: name}, member); err != nil {
				t.Fatal(name, err)
			}
		}
		if n, err := o.AddToBatch(ctx, tx, "b6", outrider.Task{Type: "T", MemberKey: "2"}); n != 1 || err != nil {
			t.Errorf("a batch that is newer than the snapshot: added %d, %v", n, err)
		}
		if n, err := o.AddBatch(ctx, tx, outrider.Batch{Name: "b5"}, member); n != 1 || err != nil {
			t.Errorf("the missing name is not free: added %d, %v", n, err)
		}
	}, shortWait)
}

// The member 3 is committed after the transaction has begun to add it. Under REPEATABLE READ, that is harmless only without an earlier read.
func TestMySQLConcurrentMemberBlocksNoOtherTask(t *testing.T) {
	t.Parallel()
	for _, level := range []sql.IsolationLevel{sql.LevelRepeatableRead, sql.LevelReadCommitted} {
		t.Run(level.String(), func(t *testing.T) {
			t.Parallel()
			onMySQL(t, func(t *testing.T, db *sql.DB) {
				createTasks(t, db, outrider.MySQL)
				o, ctx, pool := mustNew(t, my), t.Context(), outrider.WithoutTransaction(db)
				three, four := outrider.Task{Type: "T", MemberKey: "3"}, outrider.Task{Type: "T", MemberKey: "4"}
				_, createErr := o.AddBatch(ctx, pool, outrider.Batch{Name: "crawl"})
				var concurrentErr error
				statements := 0
				tx := interleaved{beginAt(t, db, level), func() {
					if statements++; statements == 1 {
						_, concurrentErr = o.AddToBatch(ctx, pool, "crawl", three)
					}
				}}
				if level == sql.LevelReadCommitted {
					mustExec(t, db, "create table pages (id int)")
					if err := tx.QueryRow("select count(*) from pages").Scan(new(int)); err != nil {
						t.Fatal(err)
					}
				}
				added, err := o.AddToBatch(ctx, tx, "crawl", three, four)
				_, taskErr := o.AddTasks(ctx, pool, outrider.Task{Type: "T"})
				_, batchErr := o.AddBatch(ctx, pool, outrider.Batch{Name: "other"}, three)
				if err = errors.Join(createErr, concurrentErr, err, taskErr, batchErr); added != 1 || err != nil {
					t.Errorf("added %d, error %v", added, err)
				}
			}, shortWait)
		})
	}
}
