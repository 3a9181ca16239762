package enqueue

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestMySQLStopLocksOnlyItsTask(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		o, ctx := mustNew(t, my), t.Context()
		id := func(n int) string { return fmt.Sprintf("0190f3a2-7c00-7000-8000-%012d", n) }
		add := func(numbers ...int) {
			for _, n := range numbers {
				if _, err := o.AddTasks(ctx, outrider.WithoutTransaction(db), outrider.Task{ID: id(n), Type: "T", Unique: id(n)}); err != nil {
					t.Fatal(n, err)
				}
			}
		}
		add(2)
		mustExec(t, db, "update outbox_tasks set status = 'RUNNING', claimed_by = 'w'")
		tx := beginAt(t, db, sql.LevelRepeatableRead)
		for n, exists := range map[int]bool{2: true, 4: false} {
			byID, err1 := o.StopTask(ctx, tx, id(n))
			again, err2 := o.StopTaskByKey(ctx, tx, "T", id(n))
			if byID != exists || again != exists || err1 != nil || err2 != nil {
				t.Fatal(n, byID, err1, again, err2)
			}
		}
		add(1, 3, 4, 5)
	}, shortWait)
}

func TestStopByIDIgnoresAConcurrentReplacement(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"postgres", "mysql"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			db, ctx := newTaskTable(t, server), t.Context()
			replace := func(id string) {
				if _, err := db.ReplaceTask(ctx, outrider.WithoutTransaction(db.admin), outrider.Task{ID: id, Type: "T", Unique: "k"}); err != nil {
					t.Fatal(err)
				}
			}
			replace(changedID)
			tx := interleaved{beginAt(t, db.admin, sql.LevelDefault), func() { replace(outrider.NewID()) }}
			if found, err := db.StopTask(ctx, tx, changedID); found || err != nil {
				t.Errorf("got %t, %v", found, err)
			}
		})
	}
}
