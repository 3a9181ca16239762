package drills

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// partialOutage is a destination that accepts OrderShipped, and fails for OrderPlaced until its repair.
type partialOutage struct {
	batches  []int           // the failing events of each transaction
	received func() []string // all payloads that it has accepted
	repair   func()
	cause    string // what status reports, unless that takes a timeout
}

func TestSoundEventsFlowWhileOthersFail(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the wait of sound events with the default settings")
	const (
		twoProbes    = 45 * time.Second
		afterSuccess = 4 * time.Second // two seconds, and a margin for a busy machine
	)
	for name, open := range map[string]func(*drill) partialOutage{"webhook": failingHandler, "rabbitmq": fullQueue, "kafka": topicWithoutReplicas} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDrill(t, "postgres-native", nil)
			o := open(d)
			d.writeFile("outrider.yaml", fmt.Sprintf("listen: off\nmetrics: {sample_every: 1s}\nsources: [{name: shop, postgres: {dsn: %q}}]\n"+
				"destinations: [{name: orders, from: earliest, %s}]\n", d.dsn, d.destination))
			d.relay = d.startExactly("outrider run")
			d.awaitLanes()
			for _, n := range o.batches {
				d.enqueue(placed, numbers(d.enqueued + n)[d.enqueued:]...)
				time.Sleep(3 * time.Second) // a sound event directly behind the batch would keep the breaker closed
			}
			failing := d.enqueued

			first, later := o.longestWait(d, 1), o.longestWait(d, 8)
			t.Logf("the first sound event waited %v, and later ones at most %v", first, later)
			if first > twoProbes || later > afterSuccess {
				t.Errorf("want at most %v and %v", twoProbes, afterSuccess)
			}
			d.wantPayloads(o.received(), numbers(d.enqueued)[failing:]...)
			if o.cause != "" {
				d.awaitOutput("status", placed+`.*while others are accepted.*`+o.cause)
				d.run("outrider status").omits("restore the destination|" + shipped)
			}

			o.repair()
			testkit.Until(t, "every event has arrived", func() bool { return len(slices.Compact(sorted(o.received()))) == d.enqueued })
			d.awaitState("published", d.enqueued)
			d.awaitListed("failed", 0)
		})
	}
}

// longestWait enqueues n sound events, each a second after the previous one has arrived.
func (o partialOutage) longestWait(d *drill, n int) (longest time.Duration) {
	for range n {
		time.Sleep(time.Second) // the failing events are retried in between
		payload := strconv.Itoa(d.enqueued + 1)
		d.enqueue(shipped, payload)
		start := time.Now()
		testkit.Until(d.t, "sound event "+payload, func() bool { return slices.Contains(o.received(), payload) })
		longest = max(longest, time.Since(start))
	}
	return longest.Round(time.Millisecond)
}

func failingHandler(d *drill) partialOutage {
	d.destination = fmt.Sprintf("to: %q, http: {allow: [127.0.0.1/32]}", d.receiver.url)
	d.receiver.respond(http.StatusBadGateway, numbers(30)...)
	return partialOutage{batches: []int{30}, received: d.receiver.accepted, repair: d.receiver.repair, cause: "returned 502"}
}

func fullQueue(d *drill) partialOutage {
	url, prefix := testdb.RabbitMQ(d.t), uniqueName()
	broker, err := amqp.ParseURI(url)
	d.check(err)
	d.destination = fmt.Sprintf("to: '/%s{type}', rabbitmq: {urls: ['amqp://%s:%d/'], user: %q, password: %q}",
		prefix, broker.Host, broker.Port, broker.Username, broker.Password)
	conn, err := amqp.Dial(url)
	d.check(err)
	d.t.Cleanup(func() { conn.Close() }) // this deletes its exclusive queues
	ch, err := conn.Channel()
	d.check(err)
	const capacity = 50
	queues := []string{prefix + shipped, prefix + placed}
	for _, queue := range queues {
		_, err := ch.QueueDeclare(queue, false, false, true, false, amqp.Table{"x-max-length": int32(capacity), "x-overflow": "reject-publish"})
		d.check(err)
	}
	for range capacity {
		d.check(ch.PublishWithContext(d.t.Context(), "", prefix+placed, false, false, amqp.Publishing{}))
	}
	consumed := queues[:1]
	var payloads []string
	return partialOutage{batches: []int{40, 1}, cause: "throttled", repair: func() { consumed = queues }, received: func() []string {
		for _, queue := range consumed {
			for more := true; more; {
				var m amqp.Delivery
				m, more, err = ch.Get(queue, true)
				d.check(err)
				if len(m.Body) > 0 {
					payloads = append(payloads, string(m.Body))
				}
			}
		}
		return payloads
	}}
}

// topicWithoutReplicas uses kfake, because a single real broker accepts records despite min.insync.replicas=2.
func topicWithoutReplicas(d *drill) partialOutage {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, placed, shipped))
	d.check(err)
	d.t.Cleanup(cluster.Close)
	fault := cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: placed, Err: kerr.NotEnoughReplicas, Count: -1})
	d.destination = fmt.Sprintf("to: '{type}', kafka: {brokers: %q}", cluster.ListenAddrs())
	consumer, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.ConsumeTopics(placed, shipped))
	d.check(err)
	d.t.Cleanup(consumer.Close)
	var payloads []string
	return partialOutage{batches: []int{200, 1}, repair: fault.Remove, received: func() []string {
		ctx, cancel := context.WithTimeout(d.t.Context(), 10*time.Millisecond)
		defer cancel()
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { payloads = append(payloads, string(r.Value)) })
		return payloads
	}}
}
