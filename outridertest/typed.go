package outridertest

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/task"
)

// Run is RunTask for a typed handler. args is encoded and decoded, as it is in production.
func Run[T any](t testing.TB, d task.Definition[T], handler func(context.Context, *task.Of[T]) error, args T) Outcome {
	t.Helper()
	return RunTask(t, d.Handle(handler).Do, encode(t, d, args))
}

// RunLastAttempt is like Run, for the fifth of five attempts. An error that uses the attempt therefore fails the task.
func RunLastAttempt[T any](t testing.TB, d task.Definition[T], handler func(context.Context, *task.Of[T]) error, args T) Outcome {
	t.Helper()
	return (&singleTask{attempt: 5, maxAttempts: 5}).run(t, d.Handle(handler).Do, encode(t, d, args))
}

func encode[T any](t testing.TB, d task.Definition[T], args T) outrider.Task {
	t.Helper()
	encoded, err := d.Task(args)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// Deliver calls the handler of an event type once, and returns its error. data is encoded and decoded.
func Deliver[T any](t testing.TB, d event.Definition[T], handler func(context.Context, *event.Of[T]) error, aggregateID string, data T) error {
	t.Helper()
	e, err := d.Event(aggregateID, data)
	if err != nil {
		t.Fatal(err)
	}
	e.ID = cmp.Or(e.ID, outrider.NewID())
	e.ContentType = cmp.Or(e.ContentType, defaultContentType)
	if !e.Unordered {
		e.Key = cmp.Or(e.Key, aggregateID)
	}
	return event.Types(d.Handle(handler))(t.Context(), sink.Message{Record: &outrider.Record{Event: e, Row: "1", CreatedAt: time.Now()}})
}
