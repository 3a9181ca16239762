// Package event declares event types whose payloads are Go values, encoded with encoding/json.
//
//	var OrderPlaced = event.Define[Order]("order", "OrderPlaced")
//
//	err := OrderPlaced.Add(ctx, outbox, tx, order.ID, order)
//
// The same declaration gives a handler the decoded value; see Types. The package links no driver.
package event

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/typed"
)

// Definition is an event type whose payload is a T. It is immutable.
type Definition[T any] struct {
	aggregateType, name string
	options             outrider.Event
	allowMissing        bool
}

// Define declares an event type, such as "OrderPlaced", of an aggregate type, such as "order".
func Define[T any](aggregateType, name string) Definition[T] {
	return Definition[T]{aggregateType: aggregateType, name: name}
}

// Name returns the event type.
func (d Definition[T]) Name() string { return d.name }

// With returns a Definition whose events have the fields of options, such as ID, Key, Headers and
// Delay. A zero field keeps its earlier value, and Headers are added to the earlier ones.
// AggregateType, AggregateID, Type and Payload must be empty.
func (d Definition[T]) With(options outrider.Event) Definition[T] {
	d.options = typed.Merge(d.options, options)
	return d
}

// Event returns an event for Outbox.Add, which adds several at once.
func (d Definition[T]) Event(aggregateID string, data T) (outrider.Event, error) {
	e := d.options
	if e.AggregateType != "" || e.AggregateID != "" || e.Type != "" || e.Payload != nil {
		return outrider.Event{}, fmt.Errorf("event %s: With cannot set AggregateType, AggregateID, Type or Payload", d.name)
	}
	payload, err := json.Marshal(&data) // MarshalJSON can have a pointer receiver
	if err != nil {
		return outrider.Event{}, fmt.Errorf("event %s: encode the data: %w", d.name, err)
	}
	e.AggregateType, e.AggregateID = d.aggregateType, aggregateID
	e.Type, e.Payload = d.name, payload
	return e, nil
}

// Add enqueues an event in a transaction. By default, the events of one aggregateID are delivered in
// order. It refuses a pool with outrider.ErrNoTransaction. Roll back after any error.
func (d Definition[T]) Add(ctx context.Context, outbox *outrider.Outbox, tx outrider.Execer, aggregateID string, data T) error {
	e, err := d.Event(aggregateID, data)
	if err != nil {
		return err
	}
	return outbox.Add(ctx, tx, e)
}
