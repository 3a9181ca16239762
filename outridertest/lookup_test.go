package outridertest_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/outridertest"
)

func TestRecorderFindsTasksAsADatabaseDoes(t *testing.T) {
	t.Parallel()
	eachDatabase(t, []migrate.Set{migrate.Tasks}, func(t *testing.T, db database) {
		o, ctx, at := db.outbox, t.Context(), time.Unix(4e9, 0).UTC()
		for _, tx := range []outrider.Execer{outridertest.NewRecorder(t), outrider.WithoutTransaction(db.DB)} {
			expect := func(want outrider.TaskStatus) func(outrider.TaskStatus, bool, error) {
				return func(got outrider.TaskStatus, found bool, err error) {
					t.Helper()
					if err != nil || got != want || found != (want.ID != "") {
						t.Errorf("%T: got %+v, %t, %v; want %+v", tx, got, found, err, want)
					}
				}
			}
			first, second, nothing := outrider.NewID(), outrider.NewID(), expect(outrider.TaskStatus{})
			must(o.AddTasks(ctx, tx, outrider.Task{ID: first, Type: "T", Unique: "k."}))
			expect(outrider.TaskStatus{ID: first, State: outrider.TaskQueued})(o.FindTask(ctx, tx, first))
			nothing(o.FindTaskByKey(ctx, tx, "Other", "k."))
			must(o.ReplaceTask(ctx, tx, outrider.Task{ID: second, Type: "T", Unique: "k.", AvailableAt: at}))
			nothing(o.FindTask(ctx, tx, first))
			expect(outrider.TaskStatus{ID: second, State: outrider.TaskScheduled, DueAt: at})(o.FindTaskByKey(ctx, tx, "T", "k."))
			must(o.CancelTask(ctx, tx, "T", "k."))
			nothing(o.FindTaskByKey(ctx, tx, "T", "k."))
			expect(outrider.TaskStatus{ID: second, State: outrider.TaskCanceled, DueAt: at})(o.FindTask(ctx, tx, second))
			must(o.AddTasks(ctx, tx, outrider.Task{ID: second, Type: "T"}))
			expect(outrider.TaskStatus{ID: second, State: outrider.TaskQueued})(o.FindTask(ctx, tx, second))
		}
	})
}
