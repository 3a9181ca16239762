package drills

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func uniqueName() string { return "drill_" + strings.ToLower(rand.Text()) }

func brokerDown(d *drill) {
	stream, proxy := uniqueName(), faults.NewProxy(d.t, testdb.Redis(d.t))
	client := redis.NewClient(&redis.Options{Addr: testdb.Redis(d.t)})
	defer client.Close()
	defer client.Del(d.t.Context(), stream)
	d.destination = fmt.Sprintf("to: %s, redis: {addresses: [%q]}", stream, proxy.Addr())
	d.enqueue(placed, "a")
	d.startDelivery()
	d.awaitState("published", 1)
	proxy.SetDown(true)
	d.enqueue(shipped, "a", "a")
	testkit.Until(d.t, "the breaker is open", func() bool { return strings.Contains(d.doctor().output(), "breaker-open") })

	d.resolveBlindly("(unreachable|timeout): ", func() { proxy.SetDown(false) })
	d.awaitState("published", 3)
	d.awaitMatches("status", "circuit breaker|failing", func(n int) bool { return n == 0 })

	entries, err := client.XRange(d.t.Context(), stream, "-", "+").Result()
	d.check(err)
	var payloads []string
	for _, entry := range entries {
		payloads = append(payloads, fmt.Sprint(entry.Values["payload"]))
	}
	if !slices.Equal(payloads, numbers(3)) {
		d.t.Fatalf("the stream has %v, want 1 to 3", payloads)
	}
}

// failOnMissingTopic makes two events FAILED, and returns their Kafka topic.
func failOnMissingTopic(d *drill) string {
	topic := uniqueName()
	d.destination = fmt.Sprintf("to: %s, kafka: {brokers: [%q]}", topic, testdb.Kafka(d.t))
	// The attempts must outlast the second for which the sink remembers a missing topic.
	d.destination += `, retries: [{match: "type:OrderPlaced", retry: {immediate: 0, base: 1s, cap: 1s, max_attempts: 4}}]`
	d.enqueue(placed, "a", "b")
	d.startDelivery()
	d.awaitState("failed", 2)
	return topic
}

// createTopic returns a consumer of the new topic.
func createTopic(d *drill, topic string) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(testdb.Kafka(d.t)))
	d.check(err)
	admin := kadm.NewClient(client)
	d.t.Cleanup(client.Close)
	_, err = admin.CreateTopic(d.t.Context(), 1, 1, nil, topic)
	d.check(err)
	d.t.Cleanup(func() {
		_, err := admin.DeleteTopic(context.WithoutCancel(d.t.Context()), topic)
		d.check(err)
	})
	testkit.Until(d.t, "the topic has a leader", func() bool {
		offsets, err := admin.ListEndOffsets(d.t.Context(), topic)
		return err == nil && len(offsets) > 0 && offsets.Error() == nil
	})
	client.AddConsumeTopics(topic)
	return client
}

func wantRecords(d *drill, consumer *kgo.Client, want ...string) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), testkit.Patience)
	defer cancel()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	d.wantPayloads(got, want...)
}

func topicMissing(d *drill) {
	topic := uniqueName()
	d.destination = fmt.Sprintf(`routes: [{match: "type:OrderPlaced", to: %s}], kafka: {brokers: [%q]}`, topic, testdb.Kafka(d.t))
	d.retry = longBackoff
	d.enqueue(shipped, "old") // it has no route
	d.startDelivery()
	d.awaitState("failed", 1)
	d.enqueue(placed, "a", "b")
	d.awaitState("waiting", 2)

	var consumer *kgo.Client
	d.resolveBlindly("no_target: .*"+topic, func() {
		consumer = createTopic(d, topic)
		d.awaitOutput("status", `failing for (at least )?([2-9]|\d\d+|\d+m\d+)s`) // the sink remembers a missing topic for a second
	})
	wantRecords(d, consumer, "2", "3")
	d.awaitState("failed", 1)
}

func topicRedriven(d *drill) {
	topic := failOnMissingTopic(d)

	status := d.status().prints("no_target", topic)
	consumer := createTopic(d, topic)
	status.follow().follow().prints("2 of 2 succeeded")
	wantRecords(d, consumer, "1", "2")
}

func topicRenamed(d *drill) {
	d.values["TARGET"] = uniqueName()
	consumer := createTopic(d, d.values["TARGET"])
	topic := failOnMissingTopic(d)

	d.step().prints("no_target", topic)
	d.stepsWithToken().prints("2 of 2 succeeded")
	wantRecords(d, consumer, "1", "2")

	d.enqueue(shipped, "a") // later events keep the configured route
	d.awaitState("failed", 1)
}
