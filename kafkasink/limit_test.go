package kafkasink

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testdb"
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
	until(t, "the broker applies the limit", func() bool { return publish(other, m)[0].Status == sink.Delivered })

	want(t, "first retry", settle(t, s, m)[m.ID], sink.Delivered, sink.ClassNone)
}
