package outriderotel

import (
	"context"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// ContinueTrace returns a WrapHandler for package service or task. It runs each attempt in a span named
// "process TYPE", a child of the span that enqueued the task. A task without one begins a new trace.
// An error or a panic gives the span the status Error, but task.Snooze does not. Payloads and error
// messages are not exported. A nil provider selects the global one.
func ContinueTrace(provider trace.TracerProvider) func(task.Handler) task.Handler {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	tracer := provider.Tracer("github.com/outrider-dev/outrider/outriderotel")
	return func(next task.Handler) task.Handler {
		return func(ctx context.Context, t *store.Task) error {
			ctx = trace.ContextWithSpanContext(ctx, trace.SpanContext{}) // not a span in which the worker was started
			ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{"traceparent": t.Traceparent})
			ctx, span := tracer.Start(ctx, "process "+t.Type, trace.WithSpanKind(trace.SpanKindConsumer), trace.WithAttributes(
				attribute.String("outrider.task.id", t.ID), attribute.String("outrider.task.type", t.Type), attribute.Int("outrider.attempt", t.Attempts)))
			failed := true // also after a panic
			defer func() {
				if failed {
					span.SetStatus(codes.Error, "")
				}
				span.End()
			}()
			err := next(ctx, t)
			failed = err != nil && taskfail.Of(err).Kind != taskfail.Snooze
			return err
		}
	}
}
