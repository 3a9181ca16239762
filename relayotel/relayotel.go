// Package relayotel records an OpenTelemetry span for each message that a relay sends.
//
//	relay.Destination{Name: "orders", Sink: relayotel.Wrap(s, relayotel.Config{Destination: "orders"})}
//
// The span starts a new trace and links to the event's Traceparent, because an
// event can be sent long after its transaction, and more than once. Messages are
// not changed, so consumers continue the application's trace.
package relayotel

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/outrider-dev/outrider/sink"
)

// Config describes the spans of one destination.
type Config struct {
	// TracerProvider creates the spans. Its span processors must not block, so use
	// a batching one. Default: the global provider.
	TracerProvider trace.TracerProvider

	// Source and Destination are the names of the outbox and the destination. Optional.
	Source, Destination string

	// MessagingSystem, such as "kafka", adds the attributes of OpenTelemetry's
	// messaging conventions. Default: none, because the conventions are not stable.
	MessagingSystem string
}

// Wrap returns a sink that records spans and otherwise behaves like s. It is a
// sink.Checker if s is one.
func Wrap(s sink.Sink, c Config) sink.Sink {
	if c.TracerProvider == nil {
		c.TracerProvider = otel.GetTracerProvider()
	}
	traced := &tracedSink{Sink: s, cfg: c, spanName: strings.TrimSpace("send " + c.Destination),
		tracer: c.TracerProvider.Tracer("github.com/outrider-dev/outrider/relayotel")}
	if checker, ok := s.(sink.Checker); ok {
		return struct {
			sink.Sink
			sink.Checker
		}{traced, checker}
	}
	return traced
}

type tracedSink struct {
	sink.Sink
	cfg      Config
	tracer   trace.Tracer
	spanName string
}

// Publish implements sink.Sink.
func (s *tracedSink) Publish(ctx context.Context, b sink.Batch) {
	spans := make([]trace.Span, len(b.Messages))
	for i, m := range b.Messages {
		spans[i] = s.start(ctx, m)
	}
	report := b.Report
	b.Report = func(i int, r sink.Result) {
		if i >= 0 && i < len(spans) { // the relay handles a sink that violates its contract
			end(spans[i], r)
		}
		report(i, r)
	}
	s.Sink.Publish(ctx, b)
}

func (s *tracedSink) start(ctx context.Context, m sink.Message) trace.Span {
	options := []trace.SpanStartOption{trace.WithNewRoot(), trace.WithSpanKind(trace.SpanKindClient)}
	if link := storedLink(ctx, m); link.SpanContext.IsValid() {
		options = append(options, trace.WithLinks(link))
	}
	_, span := s.tracer.Start(ctx, s.spanName, options...)
	if !span.IsRecording() {
		return span
	}
	target := publicTarget(m.To)
	span.SetAttributes(
		text("outrider.source", s.cfg.Source), text("outrider.destination", s.cfg.Destination), text("outrider.target", target),
		text("outrider.event.id", m.ID), text("outrider.event.type", m.Type),
		attribute.Int("outrider.attempt", m.Attempts+1), attribute.Bool("outrider.redelivery", m.Redelivery))
	if s.cfg.MessagingSystem != "" {
		span.SetAttributes(
			text("messaging.system", s.cfg.MessagingSystem), text("messaging.destination.name", target),
			text("messaging.operation.name", "send"), text("messaging.operation.type", "send"),
			text("messaging.message.id", m.ID), attribute.Int("messaging.message.body.size", len(m.Payload)))
	}
	return span
}

// storedLink returns an invalid link if the event has no well-formed trace context.
func storedLink(ctx context.Context, m sink.Message) trace.Link {
	if m.Traceparent == "" {
		return trace.Link{}
	}
	headers := propagation.MapCarrier{"traceparent": m.Traceparent, "tracestate": m.Headers["tracestate"]}
	withoutSpan := trace.ContextWithSpanContext(ctx, trace.SpanContext{})
	return trace.LinkFromContext(propagation.TraceContext{}.Extract(withoutSpan, headers))
}

// end records the error class but not the message, which can quote the payload.
func end(span trace.Span, r sink.Result) {
	if !span.IsRecording() {
		return
	}
	span.SetAttributes(text("outrider.result", r.Status.String()))
	if r.Receipt != "" {
		span.SetAttributes(text("outrider.receipt", r.Receipt))
	}
	if r.Status != sink.Delivered && r.Class != sink.ClassHeld && r.Class != sink.ClassStopped {
		span.SetAttributes(text("error.type", string(r.Class)))
		span.SetStatus(codes.Error, string(r.Class))
	}
	span.End()
}

// publicTarget reduces a URL to its origin, because any other part can be a secret.
func publicTarget(to string) string {
	if !strings.Contains(to, "://") {
		return to
	}
	u, err := url.Parse(to)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// text returns a bounded copy of value. Invalid UTF-8 would make an exporter drop a whole batch.
func text(key, value string) attribute.KeyValue {
	return attribute.String(key, strings.ToValidUTF8(fmt.Sprintf("%.256s", value), "?"))
}
