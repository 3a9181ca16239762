//go:build linux

package chaos_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/natssink"
	"github.com/outrider-dev/outrider/rabbitsink"
	"github.com/outrider-dev/outrider/redissink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// place is where a sink sends to, on a server of the test's own.
type place struct {
	name string // of the server
	env  string // that has its URL
	make func(t *testing.T, url string)
	open func(url string) (sink.Sink, error)
	// read gives the events in the order in which the place has them.
	read func(t *testing.T, url string) []landed
	// own brings it up, where it is none of the servers.
	own func(t *testing.T) (srv halted, url string)
}

// halted is what can be paused, resumed, killed, stopped and started by name.
type halted interface{ run(args ...string) string }

type landed struct{ id, key, payload string }

// Events of a place that is called "orders" on each server.
const orders = "orders"

var places = []place{
	{name: "rabbitmq", env: testdb.EnvRabbitMQ, make: makeQueue, open: func(url string) (sink.Sink, error) {
		return rabbitsink.New(rabbitsink.Config{URLs: []string{url}, ConfirmTimeout: time.Second})
	}, read: readQueue},
	{name: "kafka", env: testdb.EnvKafka, make: makeOrders, open: func(url string) (sink.Sink, error) {
		return kafkasink.New(kafkasink.Config{Brokers: []string{url}, DeliveryTimeout: 2 * time.Second})
	}, read: readOrders},
	{name: "nats", env: testdb.EnvNATS, make: makeStream, open: func(url string) (sink.Sink, error) {
		return natssink.New(natssink.Config{URLs: []string{url}, Destination: "out", AckTimeout: time.Second})
	}, read: readStream},
	{name: "redis", env: testdb.EnvRedis, make: func(*testing.T, string) {}, open: func(address string) (sink.Sink, error) {
		return redissink.New(redissink.Config{Addresses: []string{address}, Timeout: time.Second})
	}, read: readRedis},
	{name: "http", make: func(*testing.T, string) {}, open: func(url string) (sink.Sink, error) {
		return httpsink.New(httpsink.Config{Timeout: time.Second, Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
	}, read: readEndpoint, own: newEndpoint},
}

// TestDestinationDies halts a destination's server, stops it and kills it while events go there,
// 20,000 in the long form. Each arrives, and the first deliveries of a key are in order.
func TestDestinationDies(t *testing.T) {
	all := places
	if !isLong() {
		all = all[2:] // those take half a minute to come up so often
	}
	for _, p := range all {
		t.Run(p.name, func(t *testing.T) { dies(t, p) })
	}
}

func dies(t *testing.T, p place) { //nolint:thelper // the body of a test: its own lines tell more
	const keys = 500
	events := size(plan{events: 8000}, plan{events: 20_000}).events
	var srv halted
	var url string
	if p.own != nil {
		srv, url = p.own(t)
	} else {
		own := ownServers(t, p.name)
		srv, url = own, own.url[p.env]
	}
	p.make(t, url)
	to, err := p.open(url)
	if err != nil {
		t.Fatal(err)
	}
	st := memstore.New(memstore.Config{})
	r, err := relay.New(relay.Config{Store: st, Name: "relay", Logger: slog.New(slog.DiscardHandler), Destinations: []relay.Destination{{
		Name: "out", Sink: to, To: func(*outrider.Record) (string, error) { return target(p.name, url), nil },
		Breaker: relay.Breaker{Cap: time.Second}, PublishTimeout: 10 * time.Second,
	}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()

	want := map[string]string{} // key by event
	write := func(till int) {
		for len(want) < till {
			tx := st.Begin()
			for range 50 {
				i := len(want)
				recs, err := tx.Add(outrider.Event{AggregateType: "order", AggregateID: fmt.Sprint("k", i%keys), Type: "Placed", Payload: []byte(strconv.Itoa(i / keys))})
				if err != nil {
					t.Fatal(err)
				}
				want[recs[0].ID] = recs[0].Key
			}
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
	delivered := func() int { return int(r.Health().Destinations[0].Delivered) }
	write(events / 5)
	await(t, patience, "the first events", func() bool { return delivered() > 0 })
	for i, trouble := range [][]string{{"pause", "resume"}, {"kill", "start"}, {"stop", "start"}} {
		before := delivered()
		srv.run(trouble[0], p.name)
		write((i + 2) * events / 5)
		await(t, patience, "the relay to notice", func() bool { return r.Health().Destinations[0].Circuit != "closed" })
		srv.run(trouble[1], p.name)
		await(t, patience, "deliveries after "+trouble[0], func() bool { return delivered() > before })
	}
	write(events)
	await(t, patience, "all events", func() bool { return delivered() >= events })
	stop()
	if err := <-ended; err != nil {
		t.Errorf("the relay ended with: %v", err)
	}
	if err := to.Close(context.WithoutCancel(ctx)); err != nil {
		t.Error(err)
	}

	next, copies := map[string]int{}, 0
	for _, a := range p.read(t, url) {
		key, known := want[a.id]
		switch n, _ := strconv.Atoi(a.payload); {
		case a.payload != strconv.Itoa(n) || known && key != a.key:
			t.Fatalf("what has arrived is no event of ours: %+v", a)
		case !known:
			copies++
		case n != next[key]:
			t.Fatalf("key %s: event %d arrived when %d was next", key, n, next[key])
		default:
			next[key]++
			delete(want, a.id)
		}
	}
	if len(want) > 0 {
		t.Errorf("%d of %d events have not arrived", len(want), events)
	}
	t.Logf("%d events, and %d copies", events, copies)
}

// target is what the rule of a destination says.
func target(server, url string) string {
	switch server {
	case "rabbitmq":
		return "/" + orders // the queue itself
	case "http":
		return url
	}
	return orders
}

func makeQueue(t *testing.T, url string) {
	t.Helper()
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare(orders, true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
}

func readQueue(t *testing.T, url string) (all []landed) {
	t.Helper()
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	q, err := ch.QueueDeclarePassive(orders, true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	messages, err := ch.ConsumeWithContext(t.Context(), orders, "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	for range q.Messages {
		m := <-messages
		key, _ := m.Headers["key"].(string)
		all = append(all, landed{m.MessageId, key, string(m.Body)})
	}
	return all
}

func makeStream(t *testing.T, url string) {
	t.Helper()
	js, done := jetStream(t, url)
	defer done()
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: orders, Subjects: []string{orders}}); err != nil {
		t.Fatal(err)
	}
}

func jetStream(t *testing.T, url string) (js jetstream.JetStream, done func()) {
	t.Helper()
	conn, err := nats.Connect(url)
	if err != nil {
		t.Fatal(err)
	}
	if js, err = jetstream.New(conn); err != nil {
		t.Fatal(err)
	}
	return js, conn.Close
}

func readStream(t *testing.T, url string) (all []landed) {
	t.Helper()
	js, done := jetStream(t, url)
	defer done()
	s, err := js.Stream(t.Context(), orders)
	if err != nil {
		t.Fatal(err)
	}
	c, err := s.OrderedConsumer(t.Context(), jetstream.OrderedConsumerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	for n := int(s.CachedInfo().State.Msgs); len(all) < n; {
		batch, err := c.Fetch(min(1000, n-len(all)))
		if err != nil {
			t.Fatal(err)
		}
		for m := range batch.Messages() {
			all = append(all, landed{m.Headers().Get("id"), m.Headers().Get("key"), string(m.Data())})
		}
		if err := batch.Error(); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func readRedis(t *testing.T, address string) (all []landed) {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: address})
	defer c.Close()
	entries, err := c.XRange(t.Context(), orders, "-", "+").Result()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		text := func(name string) string { s, _ := e.Values[name].(string); return s }
		all = append(all, landed{text("id"), text("key"), text("payload")})
	}
	return all
}

func makeOrders(t *testing.T, address string) {
	t.Helper()
	c := newClient(t, address)
	defer c.Close()
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 4, 1, nil, orders); err != nil {
		t.Fatal(err)
	}
}

func readOrders(t *testing.T, address string) (all []landed) {
	t.Helper()
	c := newClient(t, address, kgo.ConsumeTopics(orders), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(t.Context(), orders)
	if err != nil {
		t.Fatal(err)
	}
	want := 0
	ends.Each(func(o kadm.ListedOffset) { want += int(o.Offset) })
	for len(all) < want && t.Context().Err() == nil {
		c.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
			e := landed{key: string(r.Key), payload: string(r.Value)}
			for _, h := range r.Headers {
				if h.Key == "id" {
					e.id = string(h.Value)
				}
			}
			all = append(all, e)
		})
	}
	return all
}
