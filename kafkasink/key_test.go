package kafkasink

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

func javaPartition(key string, partitions int) int32 {
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("t").Partition(&kgo.Record{Key: []byte(key)}, partitions))
}

func TestKeyFormats(t *testing.T) {
	t.Parallel()
	brokers := []string{testdb.Kafka(t)}
	const partitions = 5
	deleted, err := route.ParseMatch("type:Deleted")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		keyFormat, format string
		keys              map[string]string
		invalid           []string
	}{
		{"bytes", "headers", map[string]string{"6f726465722d37": "order-7", "00FF": "\x00\xff", "30313233-3435-3637-3839-616263646566": "0123456789abcdef"},
			[]string{"order-7", "abc", "ab-cd"}},
		{"int64", "cloudevents", map[string]string{"7": "\x00\x00\x00\x00\x00\x00\x00\x07", "-2": "\xff\xff\xff\xff\xff\xff\xff\xfe", "4294967296": "\x00\x00\x00\x01\x00\x00\x00\x00"},
			[]string{"1.5", "9223372036854775808"}},
		{"int32", "cloudevents-json", map[string]string{"258": "\x00\x00\x01\x02", "-2147483648": "\x80\x00\x00\x00"}, []string{"2147483648"}},
	} {
		t.Run(test.keyFormat, func(t *testing.T) {
			t.Parallel()
			topic := newTopic(t, brokers, partitions, nil)
			s := closeLater(t, open(t, Config{Brokers: brokers, KeyFormat: test.keyFormat, Format: test.format, Tombstones: &deleted}))
			var batch []sink.Message
			for _, key := range test.invalid {
				batch = append(batch, message(topic, key, key))
			}
			batch = append(batch, message(topic, "unordered", ""))
			for key := range test.keys {
				tombstone := message(topic, key+" deleted", key)
				tombstone.Type = "Deleted"
				batch = append(batch, message(topic, key, key), tombstone)
			}
			results := publish(s, batch...)
			for i, key := range test.invalid {
				if want(t, key, results[i], sink.Reject, sink.ClassInvalid); !errors.Is(results[i].Err, kafkakey.ErrInvalid) {
					t.Errorf("%s: got %v", key, results[i].Err)
				}
			}
			wantDelivered(t, results[len(test.invalid):])

			seen := map[string]string{}
			for _, r := range read(t, brokers, topic, len(batch)-len(test.invalid)) {
				seen[string(r.Key)] += fmt.Sprintf("key:%t value:%t;", r.Key != nil, r.Value != nil)
				if r.Key != nil && r.Partition != javaPartition(string(r.Key), partitions) {
					t.Errorf("key %q is on partition %d", r.Key, r.Partition)
				}
			}
			for text, key := range test.keys {
				if seen[key] != "key:true value:true;key:true value:false;" || seen[""] != "key:false value:true;" {
					t.Errorf("%s: got %q", text, seen)
				}
			}
		})
	}
}

func TestKeyFormatNoneKeepsAKeyOnOnePartition(t *testing.T) {
	t.Parallel()
	brokers := []string{testdb.Kafka(t)}
	const partitions, keys, rounds = 4, 8, 3
	topic := newTopic(t, brokers, partitions, nil)
	s := closeLater(t, open(t, Config{Brokers: brokers, KeyFormat: "none"}))
	for round := range rounds {
		batch := []sink.Message{message(topic, fmt.Sprint("/", round), "")}
		for i := range keys {
			batch = append(batch, message(topic, fmt.Sprint("order-", i, "/", round), fmt.Sprint("order-", i)))
		}
		wantDelivered(t, publish(s, batch...))
	}
	for _, r := range read(t, brokers, topic, (keys+1)*rounds) {
		key, _, _ := strings.Cut(headersOf(r)["id"], "/")
		if r.Key != nil || key != "" && r.Partition != javaPartition(key, partitions) {
			t.Errorf("an event of %q has the record key %q and partition %d", key, r.Key, r.Partition)
		}
	}
}

func TestKeyFormatConflicts(t *testing.T) {
	t.Parallel()
	for _, cfg := range []Config{{KeyFormat: "long"}, {KeyFormat: "bytes", Encoder: partitionByID{}}, {KeyFormat: "none", Tombstones: &route.Match{}}} {
		cfg.Brokers = []string{"127.0.0.1:9092"}
		if err := cfg.withDefaults().validate(); err == nil || !strings.Contains(err.Error(), "KeyFormat") {
			t.Errorf("%s: got %v", cfg.KeyFormat, err)
		}
	}
}

func TestPartitionHeader(t *testing.T) {
	t.Parallel()
	brokers := []string{testdb.Kafka(t)}
	const partitions = 5
	byKey := javaPartition("k", partitions)
	other := (byKey + 1) % partitions
	for _, keyFormat := range []string{"text", "none"} {
		topic := newTopic(t, brokers, partitions, nil)
		s := closeLater(t, open(t, Config{Brokers: brokers, KeyFormat: keyFormat, PartitionHeader: "p"}))
		var batch []sink.Message
		for _, x := range [][2]string{{"k", fmt.Sprint(other)}, {"k", ""}, {"k", "-1"}, {"a", "first"}, {"b", "5"}} {
			m := message(topic, "to "+x[1], x[0])
			m.Headers = map[string]string{"p": x[1]}
			batch = append(batch, m)
		}
		results := publish(s, batch...)
		wantDelivered(t, results[:3])
		want(t, "not a number", results[3], sink.Reject, sink.ClassInvalid)
		want(t, "no such partition", results[4], sink.Retry, sink.ClassNoTarget)
		counts := map[int32]int{}
		for _, r := range read(t, brokers, topic, 3) {
			counts[r.Partition]++
		}
		if counts[other] != 1 || counts[byKey] != 2 {
			t.Errorf("%s: the records by partition are %v", keyFormat, counts)
		}
	}
}
