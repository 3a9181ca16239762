package event

import (
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/internal/taskkit/typed"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/task"
	"github.com/outrider-dev/outrider/tasksink"
)

// Of is an event with its decoded payload.
type Of[T any] struct {
	sink.Message
	Data T
}

// Registration is an event type with its handler.
type Registration struct {
	aggregateType, name string
	do                  tasksink.Handler
}

// AllowMissingFields returns a Definition whose handler also runs if a payload has an unknown field and
// lacks a declared one, which is then zero.
func (d Definition[T]) AllowMissingFields() Definition[T] {
	d.allowMissing = true
	return d
}

// Handle returns the registration of a handler, for Types. The handler returns the same results as a
// tasksink.Handler. Unknown JSON fields are ignored. An event whose payload cannot be decoded fails at
// once, as does one without a payload, unless T is struct{} or a pointer.
//
// If a payload has an unknown field and also lacks a boolean, number or string without omitempty or
// omitzero, the field may have been renamed. The attempt then fails without the handler, and is retried.
func (d Definition[T]) Handle(handler func(ctx context.Context, e *Of[T]) error) Registration {
	decoder := typed.NewDecoder[T](d.allowMissing)
	return Registration{d.aggregateType, d.name, func(ctx context.Context, m sink.Message) error {
		data, err := decoder.Decode(m.Payload)
		if errors.Is(err, typed.ErrRenamed) {
			return err
		}
		if err != nil {
			return task.Reject(err)
		}
		return handler(ctx, &Of[T]{Message: m, Data: data})
	}}
}

// Types returns a function for service.Destination.Func. It selects the handler by the aggregate type
// and the event type. Types panics if two handlers have the same ones.
//
// An event without a handler is retried, and blocks its key, so that a newer version of the program
// can still handle it. Exclude the types that a destination does not need with its Match.
func Types(registrations ...Registration) tasksink.Handler {
	type key struct{ aggregateType, name string }
	handlers := make(map[key]tasksink.Handler, len(registrations))
	for _, r := range registrations {
		k := key{r.aggregateType, r.name}
		if handlers[k] != nil {
			panic(fmt.Sprintf("event: the type %q of %q has two handlers", r.name, r.aggregateType))
		}
		handlers[k] = r.do
	}
	return func(ctx context.Context, m sink.Message) error {
		handler := handlers[key{m.AggregateType, m.Type}]
		if handler == nil {
			return fmt.Errorf("no handler for the type %q of the aggregate type %q; add one, or exclude the type with the destination's Match", m.Type, m.AggregateType)
		}
		return handler(ctx, m)
	}
}
