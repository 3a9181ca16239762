package relayotel_test

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relayotel"
	"github.com/outrider-dev/outrider/sink"
)

func TestFailedSend(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	ctx, ambient := provider.Tracer("test").Start(t.Context(), "main")
	defer ambient.End()
	down := memsink.New(memsink.Config{})
	down.Break(errors.New("secret"))
	event := outrider.Event{Type: "\xff", Key: "secret", Payload: []byte("secret"), Traceparent: "malformed"}
	var result sink.Result
	relayotel.Wrap(down, relayotel.Config{TracerProvider: provider}).Publish(ctx, sink.Batch{
		Messages: []sink.Message{{Record: &outrider.Record{Event: event}, To: "https://user:secret@example.test/secret?secret"}},
		Report:   func(_ int, r sink.Result) { result = r },
	})
	if result.Class != sink.ClassUnreachable || len(spans.Ended()) != 1 {
		t.Fatalf("result %+v, %d spans", result, len(spans.Ended()))
	}
	span := spans.Ended()[0]
	if span.Parent().IsValid() || len(span.Links()) > 0 || span.Status() != (sdktrace.Status{Code: codes.Error, Description: "unreachable"}) {
		t.Errorf("parent %v, links %v, status %v", span.Parent(), span.Links(), span.Status())
	}
	for _, a := range span.Attributes() {
		if v := a.Value.AsString(); strings.Contains(v, "secret") || !utf8.ValidString(v) || strings.HasPrefix(string(a.Key), "messaging.") {
			t.Errorf("unexpected attribute %s=%q", a.Key, v)
		}
	}
}
