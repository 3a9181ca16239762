package service_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

func TestFailureHandlerUsesNoLimitOfTheWorker(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	charge, failed := task.Define[int]("Charge"), make(chan *task.Failed[int])
	const hourly = 1.0 / 3600
	svc := open(t, service.Config{Database: url,
		Worker: service.Worker{Rate: hourly, SharedRate: hourly, SharedConcurrency: 1, Cost: task.Cost{Rate: 1, Estimate: 3000}},
		Tasks: task.Types(charge.Handle(func(context.Context, *task.Of[int]) error { return nil }),
			charge.OnFailed(func(_ context.Context, f *task.Failed[int]) error { failed <- f; return nil }))})
	_, err := svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Charge", Unique: "42", Payload: []byte(`"text"`)})
	check(t, err)
	defer run(t, svc)()
	if f := receive(t, failed); f.DecodeErr == nil || f.Failure.Key != "42" || f.Failure.MayHaveRun || f.Failure.Error == "" {
		t.Errorf("got %+v with %+v", f, f.Failure)
	}
}

func TestBatchCompletesOrIsCanceled(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	step, tx, events := task.Define[string]("Step"), outrider.WithoutTransaction(db), make(chan string, 10)
	named := func(name string) outrider.Task {
		return outrider.Task{Type: step.Name(), Payload: fmt.Appendf(nil, "%q", name), MemberKey: name}
	}
	var svc *service.Service
	svc = open(t, service.Config{Database: url, Tasks: task.Types(step.Handle(func(ctx context.Context, s *task.Of[string]) (err error) {
		switch events <- s.Args; s.Args {
		case "split":
			_, err = svc.Outbox().AddToBatch(ctx, tx, s.Batch, named("part"))
		case "long":
			<-ctx.Done()
			events <- fmt.Sprint("stopped: ", errors.Is(context.Cause(ctx), task.ErrCanceled))
			return task.Reject(ctx.Err())
		}
		return err
	}), step.OnFailed(func(context.Context, *task.Failed[string]) error { events <- "failure handler"; return nil }))})
	defer run(t, svc)()
	add := func(name string, members ...outrider.Task) {
		_, err := svc.Outbox().AddBatch(t.Context(), tx, outrider.Batch{Name: name, Then: &outrider.Task{Type: step.Name(), Payload: named("after " + name).Payload}}, members...)
		check(t, err)
	}
	expect := func(names ...string) {
		for _, want := range names {
			if got := receive(t, events); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	}
	add("canceled", named("long"), named("never"))
	expect("long")
	_, err := svc.Outbox().CancelBatch(t.Context(), tx, "canceled")
	check(t, err)
	expect("stopped: true")
	add("up", named("split"))
	expect("split", "part", "after up")
}
