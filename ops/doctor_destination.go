package ops

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/sink"
)

const destinationCheckTimeout = 10 * time.Second

// DoctorDestination is a destination that a Doctor can connect to.
type DoctorDestination struct {
	Name string
	// Open returns a new sink, which the Doctor closes. Required.
	Open func() (sink.Sink, error)
	// To returns an event's target, like relay.Destination.To. nil: the target is empty.
	To func(*outrider.Record) (string, error)
	// Check replaces the default check, which opens a sink and uses its sink.Checker.
	Check func(context.Context) error
	// MaxBytes is the largest payload that the destination accepts. 0: unknown.
	MaxBytes int64
}

func (d DoctorDestination) withSink(ctx context.Context, use func(sink.Sink) error) error {
	s, err := d.Open()
	if err != nil {
		return err
	}
	defer s.Close(ctx) //nolint:errcheck // the result is already known
	return use(s)
}

func (d DoctorDestination) checkSink(ctx context.Context) error {
	if d.Check != nil {
		return d.Check(ctx)
	}
	return d.withSink(ctx, func(s sink.Sink) error {
		if checker, ok := s.(sink.Checker); ok {
			return checker.Check(ctx)
		}
		return nil
	})
}

func (d DoctorDestination) check(ctx context.Context) (findings []Finding, _ error) {
	ctx, cancel := context.WithTimeout(ctx, destinationCheckTimeout)
	defer cancel()
	if err := d.checkSink(ctx); err != nil {
		findings = append(findings, Finding{Code: "destination-unavailable", Destination: d.Name, Message: err.Error(),
			Fix: cmp.Or(outrider.Hint(err), testPublishFix(sink.ClassUnreachable))})
	}
	return findings, nil
}

// TestPublish sends one message directly to a destination. The message is not stored or
// retried. A failed delivery is described in the result and is not an error.
func (d *Doctor) TestPublish(ctx context.Context, actor Actor, req TestPublishRequest) (TestPublishResult, error) {
	dest, ok := d.configuredDestination(req.Destination)
	if !ok {
		return TestPublishResult{}, outrider.WithHint(errorf(ErrNotFound, "destination %q is not configured in this process", req.Destination),
			"use the relay's configuration file and the name of one of its destinations")
	}
	message, err := dest.testMessage(req)
	if err != nil {
		return TestPublishResult{}, err
	}
	if err := d.auditTestPublish(ctx, actor, dest.Name, message.ID); err != nil {
		return TestPublishResult{}, err
	}
	start := time.Now()
	r := dest.publish(ctx, message)
	result := TestPublishResult{
		Destination: dest.Name, EventID: message.ID, Target: d.cfg.Redact(message.To),
		Delivered: r.Status == sink.Delivered, Receipt: d.cfg.Redact(r.Receipt), DurationSeconds: time.Since(start).Seconds(),
	}
	if !result.Delivered {
		result.ErrorClass, result.Error = string(r.Class), visibleError(ctx, d.cfg.Redact(fmt.Sprint(r.Err)))
		result.Fix = d.cfg.Redact(cmp.Or(outrider.Hint(r.Err), testPublishFix(r.Class)))
	}
	if maskOf(ctx).hasRules() {
		result.Receipt = maskReceipt(result.Receipt)
		if strings.Contains(result.Target, "://") { // the URL of a webhook can be its credential
			result.Target = errtext.Masked
		}
	}
	return result, nil
}

// auditTestPublish records the attempt if there is an audit log.
func (d *Doctor) auditTestPublish(ctx context.Context, actor Actor, destination, eventID string) error {
	if d.service == nil {
		return nil
	}
	if enabled, err := d.service.AuditLog.enabled(ctx); !enabled {
		return err
	}
	return d.service.Record(ctx, actor, AuditRecord{Action: "destination.test", Outcome: auditStarted, Detail: "destination " + destination + ", event " + eventID})
}

func (d *Doctor) configuredDestination(name string) (DoctorDestination, bool) {
	for _, dest := range d.cfg.Doctor.Destinations {
		if dest.Name == name {
			return dest, true
		}
	}
	return DoctorDestination{}, false
}

func (d DoctorDestination) testMessage(req TestPublishRequest) (m sink.Message, err error) {
	if max(len(req.Type), len(req.AggregateType)) > 255 || strings.ContainsFunc(req.Type+req.AggregateType, unicode.IsControl) {
		return m, errorf(ErrInvalid, "the event type and aggregate type must have at most 255 bytes and no control characters")
	}
	m.Record = &outrider.Record{CreatedAt: time.Now(), Event: outrider.Event{
		ID: outrider.NewID(), Type: cmp.Or(req.Type, "outrider.test"), AggregateType: cmp.Or(req.AggregateType, "outrider"),
		AggregateID: "outrider-test", Key: "outrider-test", Headers: map[string]string{"outrider-test": "true"},
		Payload: []byte(`{"outrider_test":true}`), ContentType: "application/json",
	}}
	if d.To == nil {
		return m, nil
	}
	if m.To, err = d.To(m.Record); err != nil {
		return m, outrider.WithHint(errorf(ErrInvalid, "destination %s has no target for the test message: %w", d.Name, err),
			"choose an event type or aggregate type that a route matches, or add a route for type:outrider.test")
	}
	return m, nil
}

func (d DoctorDestination) publish(ctx context.Context, m sink.Message) (result sink.Result) {
	ctx, cancel := context.WithTimeout(ctx, destinationCheckTimeout)
	defer cancel()
	err := d.withSink(ctx, func(s sink.Sink) error {
		s.Publish(ctx, sink.Batch{Messages: []sink.Message{m}, Report: func(_ int, r sink.Result) { result = r }})
		return nil
	})
	if err != nil {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassOther, Err: err}
	}
	return result
}

func testPublishFix(class sink.Class) string {
	switch class {
	case sink.ClassUnreachable, sink.ClassTimeout, sink.ClassStopped:
		return "check the destination's address and that its server is running"
	case sink.ClassAuth:
		return "check the destination's credentials and their permission to publish"
	case sink.ClassNoTarget:
		return "create the target, or test with an event type and aggregate type whose target exists"
	default:
		return "check the destination's log; it may reject only the test message"
	}
}
