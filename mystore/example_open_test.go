package mystore_test

import (
	"context"
	"errors"
	"log"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// A relay delivers the pending events of an outbox that has the row layout. Create it with outrider migrate up.
func ExampleOpen() {
	var broker sink.Sink // for example, from kafkasink.New
	ctx := context.Background()
	source, err := mystore.Open(ctx, mystore.Config{DSN: "mysql://app@localhost:3306/shop"})
	if err != nil {
		log.Fatal(err)
	}
	r, err := relay.New(relay.Config{Store: source, Destinations: []relay.Destination{{
		Name: "orders",
		Sink: broker,
		To:   func(*outrider.Record) (string, error) { return "order-events", nil },
	}}})
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(r.Run(ctx), source.Close()); err != nil { // Run returns when ctx is canceled
		log.Fatal(err)
	}
}

// The stream layout can have several destinations. Convert the outbox with outrider migrate up --set positions.
func ExampleOpenStream() {
	var broker sink.Sink // for example, from kafkasink.New
	ctx := context.Background()
	source, err := mystore.OpenStream(ctx, mystore.Config{DSN: "mysql://app@localhost:3306/shop"})
	if err != nil {
		log.Fatal(err)
	}
	r, err := relay.New(relay.Config{Store: source, Destinations: []relay.Destination{{
		Name: "orders",
		Sink: broker,
		To:   func(*outrider.Record) (string, error) { return "order-events", nil },
		// also send the events that are already in the table
	}}})
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(r.Run(ctx), source.Close()); err != nil { // Run returns when ctx is canceled
		log.Fatal(err)
	}
}
