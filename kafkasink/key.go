package kafkasink

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
)

// setKey sets the key of a slot's record, or the reason why the message is invalid. It appends the
// key to buffer, and returns the result.
func (sl *slot) setKey(buffer []byte, format string) []byte {
	from := len(buffer)
	if buffer, sl.invalid = kafkakey.Append(buffer, format, sl.key); len(buffer) > from {
		sl.rec.Key = slices.Clip(buffer[from:])
	}
	return buffer
}

// byEventKey partitions records without a key by the key of their event. Otherwise, the events of
// one key would be spread over all partitions and lose their order.
type byEventKey struct{ pinning }

// RequiresConsistency implements kgo.TopicPartitioner.
func (p byEventKey) RequiresConsistency(r *kgo.Record) bool {
	return p.pinning.RequiresConsistency(withEventKey(r))
}

// Partition implements kgo.TopicPartitioner.
func (p byEventKey) Partition(r *kgo.Record, n int) int {
	return p.pinning.Partition(withEventKey(r), n)
}

// withEventKey returns the record that a partitioner receives instead of r.
func withEventKey(r *kgo.Record) *kgo.Record {
	if sl, ok := r.Context.(*slot); ok && sl.key != "" {
		return &kgo.Record{Key: []byte(sl.key), Context: sl}
	}
	return r
}
