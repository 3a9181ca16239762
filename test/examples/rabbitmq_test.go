package examples

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const (
	beyondDeliveryLimit = 25  // the default limit is 20
	springPrefetch      = 250 // Spring's default
	beyondPrefetch      = springPrefetch + 50
	consumerTimeoutMS   = 1000
)

// The consumer of the Spring guide handles every event once and in order. scripts/matrix runs this test.
func TestRabbitMQConsumerOutlastsFailures(t *testing.T) {
	testkit.Timed(t, "the broker's consumer timeout")
	requireRabbitMQ4(t)
	t.Parallel()
	for _, queueType := range []string{"classic", "quorum"} {
		t.Run(queueType, func(t *testing.T) {
			t.Parallel()
			b := deployRabbitBilling(t, amqp.Table{"x-queue-type": queueType, "x-consumer-timeout": consumerTimeoutMS})
			b.outlastReadOnlyDatabase()
			b.outlastFailingEvent()
		})
	}
}

// A quorum queue needs the manual's delivery limit. The default drops the prefetched messages, and with -1,
// those that Spring rejects at its shutdown move to the end of the queue.
func TestRabbitMQConsumerOutlastsRestarts(t *testing.T) {
	t.Parallel()
	for name, arguments := range map[string]amqp.Table{
		"classic": {"x-queue-type": "classic"},
		"quorum":  {"x-queue-type": "quorum", "x-delivery-limit": 1000000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			deployRabbitBilling(t, arguments).outlastRestarts()
		})
	}
}

// rabbitBilling is the billing example with a queue to which the test publishes.
type rabbitBilling struct {
	*deployment
	queue    rabbitQueue
	consumer process
	orders   int // the last ID
}

func deployRabbitBilling(t *testing.T, arguments amqp.Table) *rabbitBilling {
	t.Helper()
	d := deploySpring(t, "billing", testdb.Postgres)
	d.exec(doctest.Read(t, "examples/spring/billing/src/main/resources/schema.sql").Text)
	d.exec("alter table invoices add position serial")
	b := &rabbitBilling{deployment: d, queue: declareQueue(d, arguments)}
	b.startConsumer()
	b.expectInOrder("the start", 1)
	return b
}

// startConsumer shortens Spring's pauses, so that a consumer with a limited number of retries would exhaust them.
func (b *rabbitBilling) startConsumer() {
	const retry = "--spring.rabbitmq.listener.simple.retry."
	arguments := append(b.queue.consumerArguments(), retry+"initial-interval=1ms", retry+"max-interval=2ms")
	b.consumer = b.start("java", b.javaArguments(arguments...)...)
}

func (b *rabbitBilling) outlastReadOnlyDatabase() {
	first := b.orders + 1
	other := deploy(b.TB, b.TempDir(), testdb.Postgres)
	b.setReadOnly(other, true)
	b.publishOrders(beyondPrefetch)
	b.awaitConsumerTimeouts(2 * beyondDeliveryLimit)
	b.expect(0, fmt.Sprint("invoices where order_id >= ", first))
	b.setReadOnly(other, false)
	b.expectInOrder("a read-only database", first)
}

func (b *rabbitBilling) outlastFailingEvent() {
	first := b.publishBehindFailingOrder()
	b.awaitConsumerTimeouts(beyondDeliveryLimit)
	b.exec("alter table invoices drop constraint failing")
	b.expectInOrder("a failing event", first)
}

// outlastRestarts stops the consumer during its retries. Further restarts are simulated, because a JVM starts slowly.
func (b *rabbitBilling) outlastRestarts() {
	first := b.publishBehindFailingOrder()
	b.must(b.consumer.Process.Signal(syscall.SIGTERM))
	receiveOrFail(b, "the consumer's exit", b.consumer.exited)
	for range beyondDeliveryLimit {
		channel := b.queue.openChannel()
		deliveries := b.queue.subscribe(channel)
		for range springPrefetch {
			receiveOrFail(b, "a prefetched message", deliveries)
		}
		b.must(channel.Close())
		testkit.Until(b, "the return of all messages", func() bool { return b.queue.length() >= beyondPrefetch })
	}
	b.exec("alter table invoices drop constraint failing")
	b.startConsumer()
	b.expectInOrder("restarts", first)
}

// publishBehindFailingOrder returns the ID of that order once its insert has failed.
func (b *rabbitBilling) publishBehindFailingOrder() int {
	failing := b.orders + 1
	b.exec(fmt.Sprintf("alter table invoices add constraint failing check (order_id <> %d)", failing))
	b.publishOrders(beyondPrefetch)
	b.await(1, fmt.Sprintf("invoices_position_seq where last_value > (select position from invoices where order_id = %d)", failing-1))
	return failing
}

func (b *rabbitBilling) publishOrders(n int) {
	for range n {
		b.orders++
		b.queue.publish(fmt.Sprintf(`{"orderId": %d, "total": 12.50}`, b.orders))
	}
}

// awaitConsumerTimeouts returns when the broker has timed out n successive consumers of another queue.
func (b *rabbitBilling) awaitConsumerTimeouts(n int) {
	clock := declareQueue(b.deployment, amqp.Table{"x-consumer-timeout": consumerTimeoutMS})
	clock.publish("never acknowledged")
	for range n {
		channel := clock.openChannel()
		closed := channel.NotifyClose(make(chan *amqp.Error, 1))
		clock.subscribe(channel)
		if err := receiveOrFail(b, "a consumer timeout", closed); err == nil || err.Code != amqp.PreconditionFailed {
			b.Fatalf("the channel was closed with %v, want a consumer timeout", err)
		}
	}
}

// expectInOrder checks the invoices from the order first to a new one, which marks the end of the queue.
func (b *rabbitBilling) expectInOrder(after string, first int) {
	b.Helper()
	b.publishOrders(1)
	b.await(1, fmt.Sprint("invoices where order_id = ", b.orders))
	invoices := fmt.Sprint("invoices where order_id >= ", first)
	if got, want := b.count(invoices), b.orders-first+1; got != want {
		b.Errorf("after %s: %d invoices, want %d", after, got, want)
	}
	if n := b.count("(select order_id <= lag(order_id) over (order by position) late from " + invoices + ") i where late"); n > 0 {
		b.Errorf("after %s: %d invoices are out of order", after, n)
	}
}

func (q rabbitQueue) publish(body string) {
	message := amqp.Publishing{Headers: amqp.Table{"id": outrider.NewID()}, DeliveryMode: amqp.Persistent, Body: []byte(body)}
	q.d.must(q.channel.PublishWithContext(q.d.Context(), "", q.name, false, false, message))
}

func (q rabbitQueue) subscribe(channel *amqp.Channel) <-chan amqp.Delivery {
	q.d.must(channel.Qos(springPrefetch, 0, false))
	deliveries, err := channel.Consume(q.name, "", false, false, false, false, nil)
	q.d.must(err)
	return deliveries
}

func receiveOrFail[T any](t testing.TB, what string, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(testkit.Patience):
		t.Fatal("still waiting for " + what)
	}
	return value
}
