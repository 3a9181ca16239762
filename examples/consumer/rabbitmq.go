package main

import (
	"context"
	"errors"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// fromRabbitMQ handles what comes in a queue. Messages are acknowledged behind the transaction:
// what was handled and not acknowledged comes again, and is known then.
func (b *billing) fromRabbitMQ(ctx context.Context, url, queue string) error {
	conn, err := amqp.Dial(url)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // what is not acknowledged comes again
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := ch.Qos(50, 0, false); err != nil {
		return err
	}
	messages, err := ch.ConsumeWithContext(ctx, queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for m := range messages {
		// Returning the message would let later ones overtake it, and count toward a quorum queue's delivery limit.
		for b.handle(ctx, m.MessageId, m.Body) != nil {
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if err := m.Ack(false); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return errors.New("the connection to RabbitMQ was closed")
}
