package outrider

import (
	"cmp"
	"context"
	"slices"
)

// TraceContext reads the current trace from a context.
type TraceContext interface {
	// Traceparent returns the W3C traceparent of the current span, or "" if there is none. An
	// invalid value counts as none, so that tracing cannot fail a transaction. It must be safe
	// for concurrent use.
	Traceparent(ctx context.Context) string
}

func (c *Config) currentTraceparent(ctx context.Context) string {
	if c.TraceContext == nil {
		return ""
	}
	if traceparent := c.TraceContext.Traceparent(ctx); validTraceparent(traceparent) {
		return traceparent
	}
	return ""
}

// withTraceparent applies a default traceparent. It does not modify events.
func withTraceparent(events []Event, traceparent string) []Event {
	if traceparent == "" {
		return events
	}
	events = slices.Clone(events)
	for i := range events {
		events[i].Traceparent = cmp.Or(events[i].Traceparent, traceparent)
	}
	return events
}
