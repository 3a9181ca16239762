package outriderotel_test

import (
	"testing"

	"go.opentelemetry.io/otel/trace"

	"github.com/outrider-dev/outrider/outriderotel"
)

func TestCurrentSpan(t *testing.T) {
	t.Parallel()
	span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{15: 1}, SpanID: trace.SpanID{7: 2}, TraceFlags: trace.FlagsSampled})
	const want = "00-00000000000000000000000000000001-0000000000000002-01"
	if got := outriderotel.CurrentSpan().Traceparent(trace.ContextWithSpanContext(t.Context(), span)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := outriderotel.CurrentSpan().Traceparent(t.Context()); got != "" {
		t.Errorf("got %q without a span", got)
	}
}
