package relay_test

import (
	"context"
	"fmt"
	"log"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// channelSink delivers each message to a channel, which stands for a broker's client.
type channelSink chan string

// Publish reports each message exactly once, and leaves retries to the relay.
func (s channelSink) Publish(ctx context.Context, b sink.Batch) {
	for i, m := range b.Messages {
		if !b.MaySend() {
			b.Report(i, sink.LeaseExpired())
			continue
		}
		select {
		case s <- fmt.Sprintf("%s: %s %s", m.To, m.Type, m.Payload):
			b.Report(i, sink.Result{Status: sink.Delivered})
		case <-ctx.Done(): // report sink.Unknown instead if the message may have arrived
			b.Report(i, sink.Result{Status: sink.NotSent, Class: sink.ClassTimeout, Err: ctx.Err()})
		}
	}
}

// Capabilities does not declare Order, so the relay passes at most one message of a key in each batch.
func (channelSink) Capabilities() sink.Capabilities { return sink.Capabilities{} }

func (channelSink) Close(context.Context) error { return nil }

// A custom destination implements sink.Sink. Package sinktest checks an implementation.
func Example_customSink() {
	source, received := memstore.New(memstore.Config{}), make(channelSink)
	tx := source.Begin()
	for _, eventType := range []string{"OrderPlaced", "OrderPaid"} {
		event := outrider.Event{AggregateType: "order", AggregateID: "42", Type: eventType, Payload: []byte(`{"id":42}`)}
		if _, err := tx.Add(event); err != nil {
			log.Fatal(err)
		}
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}

	r, err := relay.New(relay.Config{Store: source, Destinations: []relay.Destination{{
		Name: "orders",
		Sink: received,
		To:   func(*outrider.Record) (string, error) { return "order-events", nil },
	}}})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()

	fmt.Println(<-received)
	fmt.Println(<-received)
	stop()
	if err := <-done; err != nil {
		log.Fatal(err)
	}
	// Output:
	// order-events: OrderPlaced {"id":42}
	// order-events: OrderPaid {"id":42}
}
