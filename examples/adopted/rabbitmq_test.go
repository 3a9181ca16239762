package adopted_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// The same table goes to a queue of RabbitMQ with three lines changed.
func TestOrdersToRabbitMQ(t *testing.T) {
	for _, kind := range testkit.Form([]string{"mysql"}, []string{"postgres", "mysql"}) {
		t.Run(kind, func(t *testing.T) {
			e := open(t, "orders", "order-events", kind)
			url, queue := testdb.RabbitMQ(t), "order-events-"+outrider.NewID()
			messages := consumeQueue(t, url, queue)
			e.toRabbitMQ(url, queue)
			e.command("migrate", "up")
			const writers, each = 4, 100
			ids := make([][]string, writers)
			var placing sync.WaitGroup
			for w := range writers {
				placing.Go(func() { ids[w] = e.place(w, each) })
			}
			stop := e.run()
			placing.Wait()
			came := map[string][]string{}
			limit := time.After(2 * time.Minute)
			for n := range writers * each {
				select {
				case m := <-messages:
					order := fmt.Sprint(m.Headers["aggregate_id"])
					came[order] = append(came[order], m.MessageId)
				case <-limit:
					t.Fatalf("%d events came", n)
				}
			}
			e.published("order_outbox", writers*each)
			stop()
			for w := range writers {
				if !slices.Equal(came[fmt.Sprint("order-", w)], ids[w]) {
					t.Errorf("events of order-%d did not come once and in order", w)
				}
			}
		})
	}
}

// toRabbitMQ has the configuration lead to a queue instead of a topic.
func (e *example) toRabbitMQ(url, queue string) {
	e.t.Helper()
	text, err := os.ReadFile(e.config)
	if err != nil {
		e.t.Fatal(err)
	}
	u, err := amqp.ParseURI(url)
	if err != nil {
		e.t.Fatal(err)
	}
	block := fmt.Sprintf("    rabbitmq: {urls: [\"amqp://%s:%d\"], user: %s, password: {env: AMQP_PASSWORD}}\n    to: /%s\n", u.Host, u.Port, u.Username, queue)
	e.t.Setenv("AMQP_PASSWORD", u.Password)
	changed := regexp.MustCompile(`(?m)^    kafka:\n.*\n    to: .*\n`).ReplaceAll(text, []byte(block))
	if err := os.WriteFile(e.config, changed, 0o600); err != nil {
		e.t.Fatal(err)
	}
}

func consumeQueue(t *testing.T, url, queue string) <-chan amqp.Delivery {
	t.Helper()
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare(queue, true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = ch.QueueDelete(queue, false, false, false) })
	messages, err := ch.Consume(queue, "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	return messages
}
