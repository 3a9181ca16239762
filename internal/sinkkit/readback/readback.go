// Package readback is the interface through which `outrider adopt --verify` reads a broker.
// The sinks whose brokers retain messages implement it, so that it uses their connection
// settings and their encoding.
package readback

import (
	"context"

	"github.com/outrider-dev/outrider/sink"
)

// Sink is a sink whose broker can be read.
type Sink interface {
	// OpenReader returns a Reader that is usable until the sink is closed. It reads the messages
	// that arrive after this call, and up to lookback earlier ones of each partition or stream.
	OpenReader(ctx context.Context, lookback int) (Reader, error)
}

// Reader reads a broker without changing it. Its methods are for one goroutine.
// A log is a Kafka topic, or a NATS or Redis stream.
type Reader interface {
	// Render returns the message that the sink would send. It returns a *RejectedError if the
	// sink would refuse to send it.
	Render(ctx context.Context, m *sink.Message) (Message, error)

	// Locate returns the log that stores a target's messages. Its name is empty if there is none.
	Locate(ctx context.Context, target string) (Log, error)

	// Active returns the names of the logs that received messages since the Reader was opened.
	Active(ctx context.Context) ([]string, error)

	// Read passes a log's committed messages to visit, until it reaches the current end of the
	// log or visit returns false. The next call continues from there. A message's byte slices
	// are valid only until visit returns.
	Read(ctx context.Context, log string, visit func(Message) bool) error
}

// Log describes a topic or stream.
type Log struct {
	Name string
	// Transient means that the broker deletes a message once it has been consumed.
	Transient bool
}

// Message is a message in the form in which the broker stores it.
type Message struct {
	// Target is the topic, subject or stream.
	Target string
	// Key is nil if the message has none, and Body is nil for a tombstone.
	Key, Body []byte
	// BodyField is the field of a stream entry in which the sink sends the body. Render sets it.
	BodyField string
	// FieldsOnly marks a stored entry without that field.
	FieldsOnly bool
	Headers    []Header
	// Partition is NoPartition if the broker has none, or if the sink would choose any.
	Partition int32

	// Partitioners has the partition that each available partitioner would choose. Render sets it.
	Partitioners map[string]int32

	// Position identifies the stored message, as in orders/3@17. Read sets it.
	Position string
	// Earlier means that the message arrived before the Reader was opened.
	Earlier bool
}

// NoPartition is the Partition of a message that has no specific one.
const NoPartition = -1

// Header is a header of a message, or a field of a stream entry.
type Header struct {
	Name, Value string
	// Null distinguishes a null value from an empty one.
	Null bool
}

// RejectedError is the reason why a sink would not send a message.
type RejectedError struct{ Err error }

func (e *RejectedError) Error() string { return e.Err.Error() }

func (e *RejectedError) Unwrap() error { return e.Err }
