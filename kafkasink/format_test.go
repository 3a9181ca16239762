package kafkasink

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

func headersOf(r *kgo.Record) map[string]string {
	out := map[string]string{}
	for _, h := range r.Headers {
		out[h.Key] = string(h.Value)
	}
	return out
}

func TestCloudEvents(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	topic := newTopic(t, brokers, 1, nil)
	m := message(topic, "1", "k")
	m.Type, m.AggregateType, m.AggregateID, m.ContentType, m.Payload = "Placed", "order", "7", "application/json", []byte(`{"n": 1.50}`)
	m.Headers = map[string]string{"tenant": "acme", "Not-One": "x"}
	for _, format := range []string{"cloudevents", "cloudevents-json"} {
		s := closeLater(t, open(t, Config{Brokers: brokers, Format: format, Source: "/shop"}))
		colliding := message(topic, "2", "other")
		colliding.Type, colliding.Headers = "Placed", map[string]string{"user_id": "1", "userId": "2"}
		want(t, format, publish(s, colliding)[0], sink.Reject, sink.ClassInvalid)
		want(t, format, publish(s, m)[0], sink.Delivered, sink.ClassNone)
	}
	rs := read(t, brokers, topic, 2)
	h := headersOf(rs[0])
	for name, want := range map[string]string{
		"ce_specversion": "1.0", "ce_id": m.ID, "ce_source": "/shop", "ce_type": "Placed", "ce_subject": "order/7", "ce_partitionkey": "k",
		"ce_tenant": "acme", "ce_notone": "x", "content-type": "application/json", "ce_datacontenttype": "", "id": "",
	} {
		if h[name] != want {
			t.Errorf("%s: got %q, want %q", name, h[name], want)
		}
	}
	if string(rs[0].Value) != `{"n": 1.50}` || string(rs[0].Key) != "k" || string(rs[1].Key) != "k" {
		t.Errorf("the value is %s", rs[0].Value)
	}
	var e struct {
		ID, Source, Tenant, NotOne string
		Data                       json.RawMessage
	}
	if err := json.Unmarshal(rs[1].Value, &e); err != nil || e.ID != m.ID || e.Source != "/shop" || e.Tenant != "acme" || e.NotOne != "x" || string(e.Data) != `{"n":1.50}` {
		t.Errorf("got %s, %v", rs[1].Value, err)
	}
	if h := headersOf(rs[1]); len(h) != 1 || h["content-type"] != sink.CloudEventsJSON {
		t.Errorf("the headers are %v", h)
	}
}

// A tombstone has no value, and says what it is all the same. What has an empty payload is none.
func TestTombstones(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	topic := newTopic(t, brokers, 1, map[string]string{"cleanup.policy": "compact"})
	gone, err := route.ParseMatch("type:*Deleted")
	if err != nil {
		t.Fatal(err)
	}
	formats := []string{"headers", "cloudevents", "cloudevents-json"}
	for _, format := range formats {
		s := closeLater(t, open(t, Config{Brokers: brokers, Format: format, Tombstones: &gone}))
		deleted, empty := message(topic, "1", "k"), message(topic, "2", "k")
		deleted.Type, empty.Type, empty.Payload = "CustomerDeleted", "CustomerMoved", nil
		for _, r := range publish(s, deleted, empty) {
			want(t, format, r, sink.Delivered, sink.ClassNone)
		}
	}
	for i, r := range read(t, brokers, topic, 2*len(formats)) {
		h := headersOf(r)
		if tombstone := i%2 == 0; (r.Value == nil) != tombstone || tombstone && h["type"]+h["ce_type"] != "CustomerDeleted" {
			t.Errorf("%s: record %d has the value %q and headers %v", formats[i/2], i, r.Value, h)
		}
	}
}

// Topics can have settings of their own.
func TestPerTopic(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	plain, other := newTopic(t, brokers, 8, nil), newTopic(t, brokers, 8, nil)
	s := closeLater(t, open(t, Config{Brokers: brokers, PerTopic: []TopicSettings{
		{Topics: other[:len(other)-2] + "*", Format: "cloudevents", Timestamp: "created", Partitioner: "fnv"}, {Topics: "*", Format: "cloudevents-json"}}}))
	if set := s.cfg.of(plain + "x"); set.Format != "cloudevents-json" || set.Timestamp != "sent" || set.Partitioner != "java" {
		t.Errorf("what is left out is %+v", set)
	}
	var ms []sink.Message
	for _, topic := range []string{plain, other} {
		m := message(topic, topic, "key-1")
		m.CreatedAt = time.Now().Add(-time.Hour).Truncate(time.Millisecond)
		ms = append(ms, m)
	}
	for _, r := range publish(s, ms...) {
		want(t, "to both", r, sink.Delivered, sink.ClassNone)
	}
	a, b := read(t, brokers, plain, 1)[0], read(t, brokers, other, 1)[0]
	if headersOf(a)["content-type"] != sink.CloudEventsJSON || headersOf(b)["ce_id"] != other {
		t.Errorf("the formats are %v and %v", headersOf(a), headersOf(b))
	}
	if a.Timestamp.Equal(ms[0].CreatedAt) || !b.Timestamp.Equal(ms[1].CreatedAt) {
		t.Errorf("the times are %v and %v", a.Timestamp, b.Timestamp)
	}
	if want := int32(fnv32a([]byte("key-1")) % 8); b.Partition != want && a.Partition == b.Partition { //nolint:gosec // below 8
		t.Errorf("the partitions are %d and %d, want another for the second", a.Partition, b.Partition)
	}
}

func TestCloudEventsCarryTraceHeadersAndNeedAType(t *testing.T) {
	_, brokers := fake(t)
	for _, format := range []string{"cloudevents", "cloudevents-json"} {
		topic := newTopic(t, brokers, 1, nil)
		s := closeLater(t, open(t, Config{Brokers: brokers, Format: format}))
		m := message(topic, "1", "k")
		m.Traceparent, m.Headers = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", map[string]string{"tracestate": "a=b"}
		wantDelivered(t, publish(s, m))
		if h := headersOf(read(t, brokers, topic, 1)[0]); h["traceparent"] != m.Traceparent || h["tracestate"] != "a=b" {
			t.Errorf("%s: %v", format, h)
		}
		m.Type = ""
		want(t, format, publish(s, m)[0], sink.Reject, sink.ClassInvalid)
	}
}
