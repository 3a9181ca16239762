package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const (
	orders    = 300
	customers = 7
)

// counts has orders delivered up to three times each, and consumers that are stopped on their
// way. Each is counted once.
func counts(t *testing.T, publish func(id string, payload []byte), consume func(context.Context, *billing) error) {
	t.Helper()
	b, err := openBilling(t.Context(), testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	defer b.db.Close()
	want := map[string]int64{}
	type message struct {
		id      string
		payload []byte
	}
	var all []message
	for i := range orders {
		customer, cents := fmt.Sprint("c", i%customers), int64(i+1)
		want[customer] += cents
		for range 1 + i%3 {
			all = append(all, message{fmt.Sprint("order-", i), []byte(fmt.Sprintf(`{"customer": %q, "cents": %d}`, customer, cents))})
		}
	}
	all = append(all, message{"x", []byte("no order")}, message{"", []byte("{}")})
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, m := range all {
		publish(m.id, m.payload)
	}
	handled := func() (n int, right bool) {
		if err := b.db.QueryRow(`select count(*) from inbox_events`).Scan(&n); err != nil {
			t.Fatal(err)
		}
		got := map[string]int64{}
		rows, err := b.db.Query(`select customer, cents from totals`)
		if err != nil {
			t.Fatal(err)
		}
		defer rows.Close()
		for rows.Next() {
			var c string
			var cents int64
			if err := rows.Scan(&c, &cents); err != nil {
				t.Fatal(err)
			}
			got[c] = cents
		}
		if err := rows.Err(); err != nil {
			t.Fatal(err)
		}
		return n, fmt.Sprint(got) == fmt.Sprint(want)
	}
	end := time.Now().Add(3 * time.Minute)
	for _, till := range []int{orders / 4, orders / 2, orders} {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- consume(ctx, b) }()
		// The pauses of testkit.Until grow, so the consumer would finish before it is stopped.
		for n := 0; n < till; time.Sleep(5 * time.Millisecond) {
			if n, _ = handled(); time.Now().After(end) {
				t.Fatalf("%d of %d orders were handled", n, till)
			}
		}
		cancel()
		if err := <-done; err == nil || ctx.Err() == nil {
			t.Errorf("the consumer ended by itself: %v", err)
		}
	}
	if n, right := handled(); n != orders || !right {
		t.Errorf("%d orders were handled; totals are right: %v", n, right)
	}
}

func TestKafka(t *testing.T) {
	broker, topic := testdb.Kafka(t), "consumer-"+outrider.NewID()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(topic))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 3, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	defer kadm.NewClient(client).DeleteTopics(context.Background(), topic) //nolint:errcheck // a leftover on a test server
	counts(t, func(id string, payload []byte) {
		r := &kgo.Record{Value: payload, Headers: []kgo.RecordHeader{{Key: "id", Value: []byte(id)}}}
		if err := client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}, func(ctx context.Context, b *billing) error { return b.fromKafka(ctx, broker, topic) })
}

func TestRabbitMQ(t *testing.T) {
	url, queue := testdb.RabbitMQ(t), "consumer-"+outrider.NewID()
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare(queue, true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	defer ch.QueueDelete(queue, false, false, false) //nolint:errcheck // a leftover on a test server
	counts(t, func(id string, payload []byte) {
		if err := ch.PublishWithContext(t.Context(), "", queue, false, false, amqp.Publishing{MessageId: id, Body: payload}); err != nil {
			t.Fatal(err)
		}
	}, func(ctx context.Context, b *billing) error { return b.fromRabbitMQ(ctx, url, queue) })
}
