package pgstore_test

import (
	"context"
	"errors"
	"log"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
)

// A relay delivers the events of Outrider's own table. Create it with outrider migrate up.
func ExampleOpen() {
	var broker sink.Sink // for example, from kafkasink.New
	ctx := context.Background()
	source, err := pgstore.Open(ctx, pgstore.Config{DSN: "postgres://app@localhost/shop"})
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

// A relay delivers the pending rows of an existing table. Create the relay's own tables with outrider migrate up --set rows.
func ExampleOpenTable() {
	var broker sink.Sink // for example, from kafkasink.New
	ctx := context.Background()
	source, err := pgstore.OpenTable(ctx, pgstore.Config{DSN: "postgres://app@localhost/shop"}, rowstore.Table{
		Name:        "order_outbox",
		AggregateID: "order_id",
		Type:        "event_type",
		Payload:     "payload",
		Status:      &rowstore.Status{Column: "status", Pending: "NEW", Published: "SENT", Failed: "DEAD"},
	})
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
