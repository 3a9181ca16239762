package service_test

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/service"
)

// The steps are those of docs/destinations/kafka.md.
func TestAddingKafkaPartitionsMovesEachKeyOnce(t *testing.T) {
	t.Parallel()
	const keys = 20
	in, broker, topic := newInstances(t), testdb.Kafka(t), "partitions_"+rand.Text()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(topic))
	check(t, err)
	defer consumer.Close()
	cluster := kadm.NewClient(consumer)
	_, err = cluster.CreateTopic(t.Context(), 2, 1, nil, topic)
	check(t, err)
	defer cluster.DeleteTopic(t.Context(), topic) //nolint:errcheck // the name is not used again
	partitions := map[string][]int32{}
	consume := func() {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		consumer.ForceMetadataRefresh()
		for n := 0; n < keys; check(t, ctx.Err()) {
			for _, r := range consumer.PollFetches(ctx).Records() {
				partitions[string(r.Key)] = append(partitions[string(r.Key)], r.Partition)
				n++
			}
		}
	}
	orders := service.Destination{Name: "orders", URL: "kafka://" + broker + "/" + topic}
	stop := in.start("first", orders)
	in.add("Placed", keys)
	in.drain()

	pause := ops.PauseRequest{Destination: "orders", Reason: "partitions"}
	_, err = in.client.PauseDestination(t.Context(), ops.Actor{}, pause)
	check(t, err)
	in.add("Placed", keys)
	in.await("no events are PUBLISHING", func(d ops.DestinationStatus) bool { return d.Publishing.N == 0 })
	consume()
	_, err = cluster.UpdatePartitions(t.Context(), 6, topic)
	check(t, err)
	testkit.Until(t, "the topic has six partitions", func() bool {
		offsets, err := cluster.ListEndOffsets(t.Context(), topic)
		return err == nil && offsets.Error() == nil && len(offsets[topic]) == 6
	})
	stop()
	stop = in.start("restarted", orders)
	_, err = in.client.ResumeDestination(t.Context(), ops.Actor{}, pause)
	check(t, err)
	consume()

	in.start("second", orders)
	in.add("Placed", keys)
	consume()
	stop()
	in.add("Placed", keys)
	consume()
	moved := 0
	for key, list := range partitions {
		if slices.Min(list[1:]) != slices.Max(list[1:]) {
			t.Errorf("key %s moved after the resume: %v", key, list)
		}
		if list[0] != list[1] {
			moved++
		}
	}
	if moved == 0 {
		t.Error("no key has moved")
	}
}
