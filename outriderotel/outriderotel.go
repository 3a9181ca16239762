// Package outriderotel stores the current OpenTelemetry span with events and tasks, and continues
// its trace in task handlers.
//
//	service.Config{
//		Outbox:      outrider.Config{TraceContext: outriderotel.CurrentSpan()},
//		WrapHandler: outriderotel.ContinueTrace(nil),
//	}
package outriderotel

import (
	"context"

	"go.opentelemetry.io/otel/propagation"

	"github.com/outrider-dev/outrider"
)

// CurrentSpan returns a TraceContext that reads the span in the context passed to Add or AddTasks.
// It does not depend on the global propagator.
func CurrentSpan() outrider.TraceContext { return currentSpan{} }

type currentSpan struct{}

func (currentSpan) Traceparent(ctx context.Context) string {
	headers := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, headers)
	return headers["traceparent"]
}
