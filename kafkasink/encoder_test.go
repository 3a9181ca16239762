package kafkasink

import (
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
)

// partitionByID sends a message to the partition that its ID names.
type partitionByID struct{}

func (partitionByID) Encode(m *sink.Message, r *Record) error {
	n, err := strconv.ParseInt(m.ID, 10, 32)
	r.Partition = int32(n)
	return err
}

func TestEncoderFailuresStopOnlyTheirKey(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	topic := newTopic(t, brokers, 2, nil)
	s := closeLater(t, open(t, Config{Brokers: brokers, Encoder: partitionByID{}}))
	results := publish(s, message(topic, "x", "a"), message(topic, "0", "a"), message(topic, "2", "b"), message(topic, "00", "b"), message(topic, "1", "c"))
	want(t, "encoding error", results[0], sink.Reject, sink.ClassInvalid)
	want(t, "its successor", results[1], sink.NotSent, sink.ClassHeld)
	want(t, "missing partition", results[2], sink.Retry, sink.ClassNoTarget)
	want(t, "its successor", results[3], sink.NotSent, sink.ClassHeld)
	if results[4].Receipt != topic+"/1@0" {
		t.Errorf("another key: %+v", results[4])
	}

	admin := kadm.NewClient(plainClient(t, brokers))
	defer admin.Close()
	if _, err := admin.CreatePartitions(t.Context(), 1, topic); err != nil {
		t.Fatal(err)
	}
	if r := settle(t, s, message(topic, "2", "b"))["2"]; r.Receipt != topic+"/2@0" {
		t.Errorf("after adding the partition: %+v", r)
	}
}

func TestCreateTopicsByBroker(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.AllowAutoTopicCreation()) // the real test broker forbids it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	cfg, m := Config{Brokers: cluster.ListenAddrs()}, message("new", "1", "k")
	want(t, "by default", publish(closeLater(t, open(t, cfg)), m)[0], sink.Retry, sink.ClassNoTarget)
	cfg.CreateTopics = &TopicCreation{ByBroker: true}
	wantDelivered(t, publish(closeLater(t, open(t, cfg)), m))
}

func TestCreateTopicsReportsRefusal(t *testing.T) {
	s := closeLater(t, open(t, Config{Brokers: []string{testdb.Kafka(t)}, CreateTopics: &TopicCreation{ReplicationFactor: 99}}))
	if r := publish(s, message(topicName(), "1", "k"))[0]; r.Status != sink.Retry || !strings.Contains(r.Err.Error(), "INVALID_REPLICATION_FACTOR") {
		t.Errorf("got %+v", r)
	}
}
