package kafkasink

import (
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
)

func TestRetryUsesRaisedLimit(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	topic := newTopic(t, brokers, 1, map[string]string{"max.message.bytes": "5000"})
	s := closeLater(t, open(t, Config{Brokers: brokers, TopicRefresh: time.Hour}))
	m := message(topic, "1", "k")
	m.Payload = make([]byte, 6000)
	want(t, "over the limit", settle(t, s, m)[m.ID], sink.Reject, sink.ClassOversize)

	setLimit(t, brokers, topic, 10000)
	other := closeLater(t, open(t, Config{Brokers: brokers, TopicRefresh: time.Millisecond}))
	testkit.Until(t, "the broker applies the limit", func() bool { return publish(other, m)[0].Status == sink.Delivered })

	want(t, "first retry", settle(t, s, m)[m.ID], sink.Delivered, sink.ClassNone)
}

func denyDescribeConfigs(cluster *kfake.Cluster) {
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeConfigs}, Err: kerr.TopicAuthorizationFailed, Count: -1})
}

func sized(topic, id string, size int) sink.Message {
	m := message(topic, id, "k")
	m.Payload = make([]byte, size)
	return m
}

func TestUnreadableLimit(t *testing.T) {
	cluster, brokers := fake(t)
	topic := newTopic(t, brokers, 1, map[string]string{"max.message.bytes": "3000000"})
	denyDescribeConfigs(cluster)
	for _, c := range []struct{ configured, oversize int }{{0, 3_100_000}, {2_500_000, 2_600_000}} {
		var log strings.Builder
		s := open(t, Config{Brokers: brokers, MaxMessageBytes: c.configured, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		wantDelivered(t, publish(s, sized(topic, "1", 10), sized(topic, "2", 2_000_000), sized(topic, "3", 10)))
		want(t, "oversize", publish(s, sized(topic, "4", c.oversize))[0], sink.Reject, sink.ClassOversize)
		wantDelivered(t, publish(s, sized(topic, "5", 10)))
		if err := s.Close(t.Context()); err != nil || strings.Count(log.String(), "DescribeConfigs ACL") != 1 {
			t.Errorf("%v; want one warning in:\n%s", err, log.String())
		}
	}
}

func TestLargeRecordDoesNotOvertakeAnEarlierCall(t *testing.T) {
	cluster, brokers := fake(t)
	topic := newTopic(t, brokers, 1, map[string]string{"max.message.bytes": "3000000"})
	denyDescribeConfigs(cluster)
	s := closeLater(t, open(t, Config{Brokers: brokers, Linger: 300 * time.Millisecond}))
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, Count: 1})
	first := start(s, nil, sized(topic, "1", 10))
	<-first.accepted
	wantDelivered(t, publish(s, sized(topic, "2", 2_000_000)))
	<-first.done
	if got := headersOf(read(t, brokers, topic, 2)[0])["id"]; got != "1" {
		t.Errorf("event %s arrived first", got)
	}
}

func TestFailedRefreshKeepsTheLimit(t *testing.T) {
	cluster, brokers := fake(t)
	topic := newTopic(t, brokers, 1, map[string]string{"max.message.bytes": "3000000"})
	s := closeLater(t, open(t, Config{Brokers: brokers}))
	wantDelivered(t, publish(s, sized(topic, "1", 10)))
	denyDescribeConfigs(cluster)
	s.refresh(s.client, topic)
	if got := s.topics.limit(topic); got != 3_000_000 {
		t.Errorf("limit %d", got)
	}
}

func TestBrokerDecidesOnACompressedRecord(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	topic := newTopic(t, brokers, 1, map[string]string{"max.message.bytes": "1000000"})
	s := closeLater(t, open(t, Config{Brokers: brokers, Compression: "lz4", MaxMessageBytes: 3_000_000}))
	wantDelivered(t, publish(s, sized(topic, "1", 10), sized(topic, "2", 2_500_000), sized(topic, "3", 10)))
	noise := sized(topic, "4", 1_500_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise.Payload)
	want(t, "incompressible", publish(s, noise)[0], sink.Reject, sink.ClassOversize)
	want(t, "above the setting", publish(s, sized(topic, "5", 3_100_000))[0], sink.Reject, sink.ClassOversize)
	wantDelivered(t, publish(s, sized(topic, "6", 10)))
	for i, record := range read(t, brokers, topic, 4) {
		if got, id := headersOf(record)["id"], "1236"[i:i+1]; got != id {
			t.Errorf("record %d is event %s, want %s", i, got, id)
		}
	}
}
