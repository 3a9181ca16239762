package kafkasink

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/sink"
)

// The states of a slot.
const (
	idle     int32 = iota // not with the client
	held                  // with the client
	answered              // reported, and not with the client any more
	cutOff                // reported, and still with the client
)

// slot is one message of a call. It serves the record as its context, which is
// the way from a record back to the message and never ends.
type slot struct {
	rec       kgo.Record
	call      *call
	i         int
	state     atomic.Int32
	partition atomic.Int32 // -1 until it is known
	alone     *client      // the client of its own that it was sent with
	id        string       // the event's, which outlives the call
	key       string       // the event's, which an Encoder may send in another form
	invalid   error        // why the record could not be built
	pinned    bool         // the Encoder or PartitionHeader chose the partition pin
	pin       int
}

// Deadline implements context.Context.
func (*slot) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (*slot) Done() <-chan struct{} { return nil }

// Err implements context.Context.
func (*slot) Err() error { return nil }

// Value implements context.Context.
func (*slot) Value(any) any { return nil }

// late is what waits while the message is cut off and still with the client: its key, or
// of one without the event itself, so that each try does not leave another copy.
func (sl *slot) late() string {
	if sl.key != "" {
		return sl.key
	}
	return "\x00" + sl.id
}

func (sl *slot) message() *sink.Message { return &sl.call.b.Messages[sl.i] }

// buffers are the memory of a call, used again once the client is through with
// all of it. Payloads are copied too: the client may hold them longer than the
// relay lends them.
type buffers struct {
	slots   []slot
	headers []kgo.RecordHeader
	bytes   []byte
}

var pool = sync.Pool{New: func() any { return &buffers{bytes: []byte{}} }}

// poolBytes is the largest buffer that is kept for the next call.
const poolBytes = 8 << 20

func (b *buffers) release() {
	if cap(b.bytes) > poolBytes {
		return
	}
	clear(b.slots)
	clear(b.headers)
	pool.Put(b)
}

// take makes n slots for a call.
func (b *buffers) take(c *call, n int) {
	if cap(b.slots) < n {
		b.slots = make([]slot, n)
	}
	b.slots = b.slots[:n]
	for i := range b.slots {
		sl := &b.slots[i]
		sl.call, sl.i = c, i
		sl.partition.Store(-1)
	}
}

// layOut makes the records of a call's messages. Their topics are set.
func (c *call) layOut() {
	bytes, headers := 0, 0
	for i := range c.b.Messages {
		m := &c.b.Messages[i]
		bytes += max(len(m.Key), 8) + len(m.Payload) // an int64 can be longer than its text
		c.s.headers(c.s.cfg.of(c.slots[i].rec.Topic).Format, m, func(_, value string) {
			headers++
			bytes += len(value)
		})
	}
	if cap(c.bytes) < bytes {
		c.buffers.bytes = make([]byte, 0, bytes)
	}
	if cap(c.headers) < headers {
		c.buffers.headers = make([]kgo.RecordHeader, 0, headers)
	}
	a, hs := c.bytes[:0], c.headers[:0]
	for i := range c.slots {
		sl := &c.slots[i]
		m, set := sl.message(), c.s.cfg.of(sl.rec.Topic)
		sl.id, sl.key = m.ID, m.Key
		a = sl.setKey(a, c.s.cfg.KeyFormat)
		switch from := len(a); {
		case c.s.isTombstone(m):
			sl.rec.Value = nil
		case set.Format == "cloudevents-json":
			sl.rec.Value = sink.CloudEventJSON(m, c.s.cfg.Source)
		default:
			a = append(a, m.Payload...)
			sl.rec.Value = a[from:len(a):len(a)] // not nil, which would be a tombstone
		}
		first := len(hs)
		c.s.headers(set.Format, m, func(name, value string) {
			var v []byte
			v, a = keep(a, value)
			hs = append(hs, kgo.RecordHeader{Key: name, Value: v})
		})
		sl.rec.Headers = hs[first:len(hs):len(hs)]
		if set.Timestamp == "created" {
			sl.rec.Timestamp = m.CreatedAt
		} // else the library's, of the time at which it takes the record
		sl.rec.Context = sl //nolint:fatcontext // a slot is its record's context, each once
	}
	c.buffers.bytes, c.buffers.headers = a, hs
}

// isTombstone reports whether a message says that its key is over.
func (s *Sink) isTombstone(m *sink.Message) bool {
	return s.cfg.Tombstones != nil && s.cfg.Tombstones.Match(m.Record)
}

// headers gives those of a message's record in a format.
func (s *Sink) headers(format string, m *sink.Message, f func(name, value string)) {
	switch {
	case format == "headers":
		sink.Headers(m, f)
		return
	case format == "cloudevents-json" && !s.isTombstone(m):
		f("content-type", sink.CloudEventsJSON)
	default: // a tombstone has no value that could tell of the event
		sink.CloudEvent(m, s.cfg.Source, func(name, value string) {
			if name == "datacontenttype" {
				f("content-type", value)
			} else {
				f("ce_"+name, value)
			}
		})
	}
	sink.TraceHeaders(m, f)
}

// keep appends s and gives the part of the array that holds it.
func keep(a []byte, s string) (part, all []byte) {
	from := len(a)
	a = append(a, s...)
	return a[from:len(a):len(a)], a
}

// batchOverhead is the size of a batch besides its records, as the client
// library counts it: four bytes more than the broker does.
const batchOverhead = 65

// size is that of a batch with this record alone, not compressed.
func (sl *slot) size() int {
	r := &sl.rec
	n := 1 + 1 + 1 // attributes, and the differences of time and offset
	n += kbin.VarintLen(int32(len(r.Key))) + len(r.Key)
	n += kbin.VarintLen(int32(len(r.Value))) + len(r.Value)
	n += kbin.VarintLen(int32(len(r.Headers)))
	for i := range r.Headers {
		h := &r.Headers[i]
		n += kbin.VarintLen(int32(len(h.Key))) + len(h.Key)
		n += kbin.VarintLen(int32(len(h.Value))) + len(h.Value)
	}
	return batchOverhead + kbin.VarintLen(int32(n)) + n
}
