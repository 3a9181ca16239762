package kafkasink

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/sink"
)

// Encoder builds records in a custom format.
type Encoder interface {
	// Encode fills an empty record. It must not block or keep its arguments. The sink copies
	// the record, which may therefore refer to m. An error rejects the message as invalid.
	Encode(m *sink.Message, r *Record) error
}

// Record is the result of an Encoder.
type Record struct {
	// Key and Value are sent as null if they are nil.
	Key, Value []byte
	Headers    []Header
	// Partition overrides the partitioner unless it is negative. It is initially -1.
	Partition int32
}

// Header is a header of a Record.
type Header struct {
	Name, Value string
	// Null sends a null instead of Value.
	Null bool
}

// encode is layOut for a sink that has an Encoder.
func (c *call) encode() {
	c.bytes, c.headers = c.bytes[:0], c.headers[:0]
	var r Record
	for i := range c.slots {
		sl := &c.slots[i]
		m := sl.message()
		sl.id, sl.key = m.ID, m.Key
		r = Record{Headers: r.Headers[:0], Partition: -1}
		if sl.invalid = c.s.cfg.Encoder.Encode(m, &r); sl.invalid != nil {
			continue
		}
		if c.s.isTombstone(m) {
			r.Value = nil
		}
		if i == 0 {
			c.reserve(&r)
		}
		sl.rec = kgo.Record{Topic: sl.rec.Topic, Key: c.copyBytes(r.Key), Value: c.copyBytes(r.Value), Headers: c.copyHeaders(r.Headers), Context: sl}
		sl.pinned, sl.pin = r.Partition >= 0, int(r.Partition)
		if c.s.cfg.of(sl.rec.Topic).Timestamp == "created" {
			sl.rec.Timestamp = m.CreatedAt
		}
	}
}

// reserve sizes the buffers for records that exceed their payloads by as much as the first one.
// Growing them record by record would allocate five times their size.
func (c *call) reserve(first *Record) {
	extra := len(first.Key) + max(0, len(first.Value)-len(c.b.Messages[0].Payload))
	for _, h := range first.Headers {
		extra += len(h.Value)
	}
	size := 0
	for i := range c.b.Messages {
		size += len(c.b.Messages[i].Payload) + extra
	}
	c.bytes = slices.Grow(c.bytes, min(size+size/16, poolBytes))
	c.headers = slices.Grow(c.headers, len(c.slots)*len(first.Headers))
}

func (b *buffers) copyBytes(data []byte) []byte {
	if data == nil {
		return nil
	}
	b.bytes = append(b.bytes, data...)
	return slices.Clip(b.bytes[len(b.bytes)-len(data):])
}

func (b *buffers) copyHeaders(headers []Header) []kgo.RecordHeader {
	for _, h := range headers {
		var value []byte
		if !h.Null {
			value, b.bytes = keep(b.bytes, h.Value)
		}
		b.headers = append(b.headers, kgo.RecordHeader{Key: h.Name, Value: value})
	}
	return slices.Clip(b.headers[len(b.headers)-len(headers):])
}

// refuseEncoded reports a message whose record could not be built, or that is pinned to a
// partition that does not exist.
func (s *Sink) refuseEncoded(sl *slot, topic *topicInfo) (refused bool) {
	switch {
	case sl.invalid != nil:
		s.refuse(sl, sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: sl.invalid})
	case sl.pinned && sl.pin >= topic.partitions:
		s.topics.forget(sl.rec.Topic) // partitions may be added before the next attempt
		s.refuse(sl, sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget,
			Err: fmt.Errorf("topic %q has no partition %d; its partitions are 0 to %d", sl.rec.Topic, sl.pin, topic.partitions-1)})
	case sl.pinned && sl.call.client.predates(sl.rec.Topic, topic):
		sl.call.client.renew.Store(true)
		s.refuse(sl, sink.Result{Status: sink.NotSent, Class: sink.ClassHeld, Err: errFenced})
	default:
		return false
	}
	return true
}

// predates reports whether partitions were added after the client first used the topic.
// The library would fail a record for a partition that it has not loaded yet.
func (c *client) predates(name string, topic *topicInfo) bool {
	return c.warm[name] && c.partitions[name] < topic.partitions
}

// pinning is a partitioner that honors Record.Partition.
type pinning struct{ kgo.TopicPartitioner }

// RequiresConsistency implements kgo.TopicPartitioner.
func (p pinning) RequiresConsistency(r *kgo.Record) bool {
	sl, ok := r.Context.(*slot)
	return ok && sl.pinned || p.TopicPartitioner.RequiresConsistency(r)
}

// Partition implements kgo.TopicPartitioner.
func (p pinning) Partition(r *kgo.Record, n int) int {
	if sl, ok := r.Context.(*slot); ok && sl.pinned {
		return sl.pin
	}
	return p.TopicPartitioner.Partition(r, n)
}

// OnNewBatch implements kgo.TopicPartitionerOnNewBatch.
func (p pinning) OnNewBatch() {
	if sticky, ok := p.TopicPartitioner.(kgo.TopicPartitionerOnNewBatch); ok {
		sticky.OnNewBatch()
	}
}
