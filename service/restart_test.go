package service_test

import (
	"context"
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

func TestWorkThatIsStartedAgainRunsAfterItsHandlerHasStopped(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	ctx, export, events := t.Context(), task.Define[string]("Export"), make(chan string, 10)
	svc := open(t, service.Config{Database: url, Tasks: task.Types(export.Handle(func(ctx context.Context, s *task.Of[string]) error {
		events <- s.Args
		if s.Args == "new" {
			return nil
		}
		<-ctx.Done()
		events <- context.Cause(ctx).Error()
		return ctx.Err()
	}))})
	defer run(t, svc)()
	o := svc.Outbox()
	for _, call := range []string{"stop and add", "cancel the batch and add", "cancel the batch and replace"} {
		old := outrider.Task{Type: export.Name(), Unique: call, Payload: []byte(`"old"`)}
		again := outrider.Task{Type: export.Name(), Unique: call, Payload: []byte(`"new"`)}
		_, err := o.AddBatch(ctx, outrider.WithoutTransaction(db), outrider.Batch{Name: call}, old)
		check(t, err)
		if got := receive(t, events); got != "old" {
			t.Fatalf("%s: got %q", call, got)
		}
		tx, err := db.BeginTx(ctx, nil)
		check(t, err)
		if call == "stop and add" {
			_, err = o.StopTaskByKey(ctx, tx, old.Type, call)
		} else {
			_, err = o.CancelBatch(ctx, tx, call)
		}
		check(t, err)
		if call == "cancel the batch and replace" {
			_, err = o.ReplaceTask(ctx, tx, again)
		} else {
			_, err = o.AddTasks(ctx, tx, again)
		}
		check(t, errors.Join(err, tx.Commit()))
		for _, want := range []string{task.ErrCanceled.Error(), "new"} {
			if got := receive(t, events); got != want {
				t.Fatalf("%s: got %q, want %q", call, got, want)
			}
		}
	}
}
