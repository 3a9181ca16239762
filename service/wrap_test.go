package service_test

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/outriderotel"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestHandlersContinueTheTrace(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	handle := func(ctx context.Context, t *store.Task) error {
		switch t.Type {
		case "Fails":
			return errors.New("failed")
		case "Panics":
			panic("a mistake")
		case "Snoozes":
			return task.Snooze(time.Hour)
		}
		return task.Result(ctx, trace.SpanContextFromContext(ctx).TraceID().String())
	}
	c := service.Config{Database: url, Tasks: map[string]task.Type{service.AnyTask: {Do: handle}}, Worker: service.Worker{RetryDelay: time.Hour},
		Outbox: outrider.Config{TraceContext: outriderotel.CurrentSpan()}, WrapHandler: func(task.Handler) task.Handler { return nil }}
	if _, err := service.New(t.Context(), c); err == nil {
		t.Error("accepted a wrapper that returns nil")
	}
	c.WrapHandler = outriderotel.ContinueTrace(provider)
	svc := open(t, c)
	ctx, request := provider.Tracer("shop").Start(t.Context(), "request")
	_, err := svc.Outbox().AddTasks(ctx, outrider.WithoutTransaction(db), outrider.Task{Type: "Works"}, outrider.Task{Type: "Fails"}, outrider.Task{Type: "Panics"}, outrider.Task{Type: "Snoozes"})
	check(t, err)
	_, err = svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Untraced"})
	check(t, err)
	stop := run(t, svc)
	testkit.Until(t, "all handlers have ended", func() bool { return len(spans.Ended()) == 5 })
	stop()

	type summary struct {
		child  bool
		status codes.Code
	}
	got := map[string]summary{}
	for _, span := range spans.Ended() {
		got[span.Name()] = summary{span.Parent().SpanID() == request.SpanContext().SpanID(), span.Status().Code}
	}
	want := map[string]summary{"process Works": {true, codes.Unset}, "process Fails": {true, codes.Error},
		"process Panics": {true, codes.Error}, "process Snoozes": {true, codes.Unset}, "process Untraced": {false, codes.Unset}}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	var seen string
	check(t, db.QueryRow(`select result from outbox_tasks where task_type = 'Works'`).Scan(&seen))
	if seen != request.SpanContext().TraceID().String() {
		t.Errorf("the handler has seen the trace %s", seen)
	}
}
