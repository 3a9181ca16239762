package publishers

import (
	"context"
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// event identifies one of an order's two events.
type event struct {
	topic string
	order int64
}

// message is the expected Kafka record of an event, from the old publisher or from the relay.
type message struct {
	key, body string
	headers   map[string]string
}

// expectEverything reads both topics until each event has arrived, and checks every record.
// If ordered is set, the first deliveries of a key must be in the order of their commits.
func (s *shop) expectEverything(want map[event]message, ordered bool) {
	s.Helper()
	if orders := s.count("purchase_order"); len(want) != 2*orders {
		s.Fatalf("%d events for %d orders", len(want), orders)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(testdb.Kafka(s.T)), kgo.ConsumeTopics(s.topics()...))
	s.must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()

	type stream struct{ topic, key string }
	seen, lastOrder, bySender := map[event]bool{}, map[stream]int64{}, map[bool]int{}
	for len(seen) < len(want) {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.Fatalf("received %d of %d events: %v", len(seen), len(want), err)
		}
		for record := range fetches.RecordsAll() {
			var body struct{ Order int64 }
			s.must(json.Unmarshal(record.Value, &body))
			e, key := event{record.Topic, body.Order}, stream{record.Topic, string(record.Key)}
			bySender[s.checkRecord(record, want[e])]++
			if !seen[e] && ordered && e.order < lastOrder[key] {
				s.Errorf("%v arrived after order %d", e, lastOrder[key])
			}
			seen[e], lastOrder[key] = true, max(lastOrder[key], e.order)
		}
	}
	if bySender[false] == 0 || bySender[true] == 0 {
		s.Error("the publisher or the relay sent nothing")
	}
	s.Logf("%d events: %d records from the publisher, %d from the relay", len(want), bySender[false], bySender[true])
}

// checkRecord reports whether the relay sent the record.
func (s *shop) checkRecord(record *kgo.Record, want message) (fromRelay bool) {
	s.Helper()
	headers := map[string]string{}
	for _, h := range record.Headers {
		headers[h.Key] = string(h.Value)
	}
	// The publisher's records confirm that this is the Java client's partitioner.
	partition := kgo.StickyKeyPartitioner(nil).ForTopic(record.Topic).Partition(record, partitions)
	same := string(record.Key) == want.key && string(record.Value) == want.body && int(record.Partition) == partition
	for name, value := range want.headers {
		same = same && headers[name] == value
	}
	if !same {
		s.Fatalf("%s/%d has key %q, body %s and headers %v; want partition %d and %+v", record.Topic, record.Partition, record.Key, record.Value, headers, partition, want)
	}
	_, fromRelay = headers["aggregate_id"]
	return fromRelay
}
