package rabbitsink

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

// admin is a channel on which a test makes and reads what it needs.
type admin struct {
	t  *testing.T
	ch *amqp.Channel
}

func connect(t *testing.T, url string) *admin {
	t.Helper()
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	return &admin{t, ch}
}

// exchange makes one that is gone when the test has ended.
func (a *admin) exchange(name string) {
	a.t.Helper()
	if err := a.ch.ExchangeDeclare(name, amqp.ExchangeTopic, false, false, false, false, nil); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { _ = a.ch.ExchangeDelete(name, false, false) })
}

// queue makes a queue of the same name as the place to which it is bound.
func (a *admin) queue(p place, args amqp.Table) {
	a.t.Helper()
	if _, err := a.ch.QueueDeclare(p.String(), true, false, false, false, args); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { _, _ = a.ch.QueueDelete(p.String(), false, false, false) })
	if err := a.ch.QueueBind(p.String(), p.key, p.exchange, false, nil); err != nil {
		a.t.Fatal(err)
	}
}

// read gives what a place's queue holds once it is n messages, and puts it back.
func (a *admin) read(t *testing.T, to string, n int) []sinktest.Arrived {
	t.Helper()
	testkit.Eventually(t, func() error {
		q, err := a.ch.QueueDeclarePassive(to, false, false, false, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		if q.Messages < n {
			return fmt.Errorf("%s holds %d messages, want %d", to, q.Messages, n)
		}
		n = q.Messages
		return nil
	})
	var out []sinktest.Arrived
	var last uint64
	for _, d := range a.consume(t, to, n) {
		last = d.DeliveryTag
		delete(d.Headers, "x-delivery-count") // added by a quorum queue
		h := map[string]string{}
		for name, v := range d.Headers {
			h[name] = v.(string)
		}
		x := sinktest.Arrived{Place: to, ID: d.MessageId, Payload: d.Body, Headers: h}
		x.Key, x.HasKey = h["key"]
		delete(h, "key")
		out = append(out, x)
		if d.DeliveryMode != amqp.Persistent || d.Type != h["type"] || d.ContentType != h["content_type"] {
			t.Errorf("properties of %s: mode %d, type %q, content type %q", d.MessageId, d.DeliveryMode, d.Type, d.ContentType)
		}
	}
	if last > 0 {
		if err := a.ch.Nack(last, true, true); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// consume receives at least n messages without acknowledging them.
func (a *admin) consume(t *testing.T, queue string, n int) (got []amqp.Delivery) {
	t.Helper()
	// A quorum queue limits a consumer without a prefetch count to 2,000 messages.
	if err := a.ch.Qos(math.MaxUint16, 0, false); err != nil {
		t.Fatal(err)
	}
	consumer := name()
	deliveries, err := a.ch.Consume(queue, consumer, false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	for len(got) < n {
		select {
		case d := <-deliveries:
			got = append(got, d)
		case <-time.After(sinktest.Patience):
			t.Fatalf("%s delivered %d of %d messages", queue, len(got), n)
		}
	}
	if err := a.ch.Cancel(consumer, false); err != nil {
		t.Fatal(err)
	}
	for d := range deliveries {
		got = append(got, d)
	}
	return got
}

func name() string { return fmt.Sprintf("outrider-test-%016x", rand.Uint64()) }

func open(t *testing.T, cfg Config) *Sink {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSuite(t *testing.T) { runSuite(t, nil) }

func TestSuiteOnQuorumQueues(t *testing.T) {
	testkit.FullOnly(t, "TestSuite")
	runSuite(t, amqp.Table{"x-queue-type": "quorum"})
}

func runSuite(t *testing.T, queueArgs amqp.Table) {
	t.Helper()
	url := testdb.RabbitMQ(t)
	sinktest.Run(t, sinktest.Harness{ChecksLease: true, New: func(t *testing.T) sinktest.Env {
		network, a := sinktest.NewNetwork(), connect(t, url)
		here, missing := place{name(), "here"}, place{name(), "here"}
		there := place{here.exchange, "there"}
		a.exchange(here.exchange)
		a.queue(here, queueArgs)
		a.queue(there, queueArgs)
		return sinktest.Env{
			Open: func(t *testing.T) sink.Sink {
				return open(t, Config{URLs: []string{url}, ConfirmTimeout: 10 * time.Second, dial: network.Dial})
			},
			Place: here.String(), OtherPlace: there.String(), Missing: missing.String(),
			Unroutable: here.exchange + "/unbound",
			Make: func(*testing.T) {
				a.exchange(missing.exchange)
				a.queue(missing, queueArgs)
			},
			Refusing: func(*testing.T) string {
				full := place{here.exchange, "full"}
				a.queue(full, amqp.Table{"x-max-length": int32(0), "x-overflow": "reject-publish"})
				return full.String()
			},
			MaxBytes: 2<<20 + 1, Fits: 2 << 20,
			Poison: func(m *sink.Message) { m.Headers = map[string]string{string(make([]byte, 300)): ""} },
			Stall:  network.Stall, Left: network.Left, Break: network.Break,
			Read: a.read,
		}
	}})
}
