package event_test

import (
	"context"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/sink"
)

func TestHandlerGetsOnlyItsOwnEvents(t *testing.T) {
	type created struct{ ID int }
	var received []string
	record := func(name string) func(context.Context, *event.Of[created]) error {
		return func(context.Context, *event.Of[created]) error {
			received = append(received, name)
			return nil
		}
	}
	handle := event.Types(
		event.Define[created]("order", "Created").Handle(record("order")),
		event.Define[created]("cart", "Created").Handle(record("cart")),
		event.Define[created]("order", "order.*").Handle(record("wildcard")),
	)
	for _, c := range []struct {
		aggregateType, name string
		handled             bool
	}{
		{"order", "Created", true},
		{"cart", "Created", true},
		{"refund", "Created", false},
		{"order", "CreatedByPhone", false},
		{"order", "order.placed", false},
	} {
		m := sink.Message{Record: new(outrider.Record)}
		m.AggregateType, m.Type, m.Payload = c.aggregateType, c.name, []byte(`{"ID":1}`)
		if err := handle(t.Context(), m); (err == nil) != c.handled {
			t.Errorf("%s of %s returned %v", c.name, c.aggregateType, err)
		}
	}
	if want := []string{"order", "cart"}; !slices.Equal(received, want) {
		t.Errorf("the handlers %v ran, want %v", received, want)
	}
}
