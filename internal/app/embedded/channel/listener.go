package channel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/fanout"
	"github.com/outrider-dev/outrider/sink"
)

var (
	errNotStarted  = errors.New("the event was not passed to the listener in time")
	errInterrupted = errors.New("the listener was interrupted")
)

// ListenerConfig sets up a Listener.
type ListenerConfig struct {
	Name        string
	Concurrency int
	// Spare, if set, lets the listener run only one event of its own. Each further one occupies an element of
	// this channel, which several listeners share.
	Spare chan struct{}
	// Timeout applies to each event. The context of Publish should allow three times as long.
	Timeout time.Duration
	// MaxAttempts returns the limit of an event, or 0 if it has none.
	MaxAttempts func(sink.Message) int
	// Crashed is called if the parent dies while it has an event. It must end the process, because Publish then never returns.
	Crashed func()
}

// Listener is the sink.Sink of one listener of the parent.
//
// An exception and a timeout use an attempt, whereas a shutdown does not. The parent keeps a key's next
// event from overtaking a method that outlasts its timeout, because only the parent outlives a child.
//
// If the parent dies, any of its events can be the cause. Reporting them would let the relay stop cleanly,
// and the next one would kill its application in the same way, forever. Their claims therefore stay open,
// as after a crash of the relay itself, so that crash recovery isolates the event and applies max_starts.
type Listener struct {
	channel *Channel
	config  ListenerConfig
	slots   *slots // shared by all calls of Publish
}

// Listener returns the sink of a listener.
func (c *Channel) Listener(config ListenerConfig) *Listener {
	return &Listener{channel: c, config: config, slots: newSlots(config.Concurrency, config.Spare)}
}

// Capabilities implements sink.Sink.
func (*Listener) Capabilities() sink.Capabilities { return sink.Capabilities{Order: true} }

// Close implements sink.Sink.
func (*Listener) Close(context.Context) error { return nil }

// Publish implements sink.Sink. It starts an event only while the call has time for its whole timeout.
func (l *Listener) Publish(ctx context.Context, b sink.Batch) {
	starting, cancel := context.WithTimeout(ctx, 2*l.config.Timeout)
	defer cancel()
	fanout.Publish(starting, b, l.config.Concurrency, errNotStarted, func(i int) sink.Result {
		release := l.slots.acquire(starting)
		if release == nil {
			return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errNotStarted}
		}
		defer release()
		if !b.MaySend() {
			return sink.LeaseExpired()
		}
		return l.deliver(ctx, b.Messages[i])
	})
}

// event has the members of the call.
type event struct {
	Listener      string            `json:"listener"`
	ID            string            `json:"id"`
	Type          string            `json:"type,omitempty"`
	AggregateType string            `json:"aggregate_type,omitempty"`
	AggregateID   string            `json:"aggregate_id,omitempty"`
	Key           string            `json:"key,omitempty"`
	ContentType   string            `json:"content_type,omitempty"`
	CreatedAt     time.Time         `json:"created_at,omitzero"`
	SchemaVersion string            `json:"schema_version,omitempty"`
	Traceparent   string            `json:"traceparent,omitempty"`
	Attempt       int               `json:"attempt"`
	MaxAttempts   int               `json:"max_attempts,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
}

func (l *Listener) deliver(ctx context.Context, m sink.Message) sink.Result {
	limited, cancel := context.WithTimeout(ctx, l.config.Timeout)
	defer cancel()
	payload := m.Payload
	if payload == nil {
		payload = []byte{}
	}
	object, err := json.Marshal(event{
		Listener: l.config.Name, ID: m.ID, Type: m.Type, AggregateType: m.AggregateType, AggregateID: m.AggregateID, Key: m.Key,
		ContentType: m.ContentType, CreatedAt: m.CreatedAt.UTC(), SchemaVersion: m.SchemaVersion(), Traceparent: m.Traceparent,
		Attempt: m.Attempts + 1, MaxAttempts: l.config.MaxAttempts(m), Headers: m.Headers,
	})
	if err != nil {
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}
	}
	deadline, _ := limited.Deadline()
	outcome, late, err := l.channel.call(limited, request{kind: "event", object: object, payload: payload, startBy: l.channel.watch.startBy(deadline)})
	switch {
	case err == nil:
		return outcome.ForEvent(time.Now())
	case late == nil:
		return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errNotStarted}
	case errors.Is(err, ErrClosed):
		l.config.Crashed()
		select {}
	case ctx.Err() != nil:
		return sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errInterrupted}
	}
	// Without a delay, the relay would repeat the event at once, as it does for a broker.
	return sink.Result{Status: sink.Retry, Class: sink.ClassTimeout, RetryAfter: time.Nanosecond, MayHaveArrived: true,
		Err: fmt.Errorf(cause.ListenerTimedOut+"(listener.timeout: %v)", l.config.Timeout)}
}
