package kafkasink

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func TestBufferedRecordIsDroppedAfterLeaseExpiry(t *testing.T) {
	_, brokers := fake(t)
	topic, network := newTopic(t, brokers, 1, nil), sinktest.NewNetwork()
	s := closeLater(t, open(t, Config{Brokers: brokers, DeliveryTimeout: time.Minute, dial: network.Dial}))
	wantDelivered(t, publish(s, message(topic, "before", "a")))

	restore := network.Break(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var expired atomic.Bool
	s.Publish(ctx, sink.Batch{
		Messages:   []sink.Message{message(topic, "buffered", "b")},
		Report:     func(int, sink.Result) {},
		LeaseValid: func() bool { return !expired.Load() },
		Accepted:   func() { expired.Store(true); cancel() },
	})
	restore()

	want(t, "after the outage", settle(t, s, message(topic, "after", "c"))["after"], sink.Delivered, sink.ClassNone)
	if n := len(read(t, brokers, topic, 2)); n != 2 {
		t.Errorf("the topic has %d records, want 2", n)
	}
}
