package main

import (
	"context"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestFailuresDoNotReachTheDeliveryLimit(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	b, err := openBilling(t.Context(), testdb.Postgres(t))
	check(err)
	defer b.db.Close()
	_, err = b.db.ExecContext(t.Context(), `create sequence attempts; alter table totals add check (nextval('attempts') > 2)`)
	check(err)

	url, queue := testdb.RabbitMQ(t), "consumer-"+outrider.NewID()
	conn, err := amqp.Dial(url)
	check(err)
	defer func() { check(conn.Close()) }()
	ch, err := conn.Channel()
	check(err)
	_, err = ch.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 1})
	check(err)
	defer ch.QueueDelete(queue, false, false, false) //nolint:errcheck // a leftover on a test server
	check(ch.PublishWithContext(t.Context(), "", queue, false, false, amqp.Publishing{MessageId: "1", Body: []byte(`{"customer": "c", "cents": 5}`)}))

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- b.fromRabbitMQ(ctx, url, queue) }()
	testkit.Eventually(t, func() error {
		return b.db.QueryRowContext(ctx, `select 1 from totals where cents = 5`).Scan(new(int))
	})
	cancel()
	t.Log("the consumer stopped:", <-done)
}
