package outridertest_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/outridertest"
)

func TestChangedTasks(t *testing.T) {
	t.Parallel()
	eachDatabase(t, []migrate.Set{migrate.Tasks}, func(t *testing.T, db database) {
		o, ctx, at := db.outbox, t.Context(), time.Unix(2e9, 0).UTC()
		recorder, watcher := outridertest.NewRecorder(t), outridertest.Watch(t, o, db)
		want := []outrider.Task{
			{ID: outrider.NewID(), Type: "T", Unique: "moved.", ContentType: "application/json", Group: "a", Priority: 1},
			{ID: outrider.NewID(), Type: "T", Unique: "replaced", ContentType: "application/json", Payload: []byte("{}"), Group: "b", Priority: -2},
		}
		for _, tx := range []outrider.Execer{recorder, outrider.WithoutTransaction(db.DB)} {
			must(o.AddTasks(ctx, tx, outrider.Task{Type: "T", Unique: "canceled"}, want[0]))
			got := []bool{
				must(o.ReplaceTask(ctx, tx, outrider.Task{Type: "T", Unique: "replaced", Delay: time.Hour})),
				must(o.ReplaceTask(ctx, tx, want[1])),
				must(o.MoveTask(ctx, tx, "T", "moved.", outrider.Due{AvailableAt: at})),
				must(o.CancelTask(ctx, tx, "T", "canceled")),
				must(o.CancelTask(ctx, tx, "T", "canceled")),
			}
			if !cmp.Equal(got, []bool{true, true, true, true, false}) {
				t.Errorf("%T: got %v", tx, got)
			}
		}
		want[0].AvailableAt = at
		if diff := cmp.Diff(want, recorder.Tasks()) + cmp.Diff(want, watcher.Tasks()); diff != "" {
			t.Error(diff)
		}
		must(o.MoveTask(ctx, recorder, "T", "moved.", outrider.Due{Delay: time.Minute}))
		if got := recorder.Tasks()[0]; got.Delay != time.Minute || !got.AvailableAt.IsZero() {
			t.Errorf("got %+v", got)
		}
	})
}

func TestStoppedTasks(t *testing.T) {
	t.Parallel()
	eachDatabase(t, []migrate.Set{migrate.Tasks}, func(t *testing.T, db database) {
		o, ctx, id := db.outbox, t.Context(), outrider.NewID()
		for _, tx := range []outrider.Execer{outridertest.NewRecorder(t), outrider.WithoutTransaction(db.DB)} {
			must(o.AddTasks(ctx, tx, outrider.Task{Type: "T", ID: id, Unique: "older"}, outrider.Task{Type: "T", ID: id}))
			got := []bool{
				must(o.StopTask(ctx, tx, outrider.NewID())),
				must(o.StopTask(ctx, tx, id)),
				must(o.StopTaskByKey(ctx, tx, "T", "older")),
				must(o.StopTaskByKey(ctx, tx, "T", "older")),
				must(o.StopTask(ctx, tx, id)),
			}
			status, _, err := o.FindTask(ctx, tx, id)
			if !cmp.Equal(got, []bool{false, true, true, false, false}) || status.State != outrider.TaskCanceled {
				t.Errorf("%T: got %v, %+v, %v", tx, got, status, err)
			}
		}
	})
}
