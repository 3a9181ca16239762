package sink

import "time"

// HeaderPrefix is put before the name of an event's own header that is one of
// the names below, so that both arrive and neither hides the other.
const HeaderPrefix = "header."

// DeadLetterPrefix begins the names of headers that a dead letter has more than its event:
// destination, class, error and attempts. CloudEvents have them without the underscores.
const DeadLetterPrefix = "dead_letter_"

// reserved are the headers that sinks make themselves.
var reserved = map[string]bool{
	"id": true, "type": true, "aggregate_type": true, "aggregate_id": true,
	"content_type": true, "created_at": true, "traceparent": true, "sequence": true, "key": true,
}

// createdAt is of one width, so that texts compare as instants do.
const createdAt = "2006-01-02T15:04:05.000000Z"

// formatCreatedAt is Format with the layout createdAt in UTC. Package time formats RFC 3339 several
// times faster than any other layout.
func formatCreatedAt(t time.Time) string {
	var buffer [len(createdAt)]byte
	b := t.UTC().AppendFormat(buffer[:0], time.RFC3339)
	b = append(b[:len(b)-1], ".000000Z"...)
	for i, micros := len(b)-2, t.Nanosecond()/1000; micros > 0; i, micros = i-1, micros/10 {
		b[i] = "0123456789"[micros%10]
	}
	return string(b)
}

// Headers is how a message's headers are laid out where the destination has
// headers, the same over all sinks. f is called for each:
//
//	id              Event.ID
//	type            Event.Type
//	aggregate_type  Event.AggregateType
//	aggregate_id    Event.AggregateID
//	content_type    Event.ContentType
//	created_at      Record.CreatedAt, RFC 3339 in UTC with six digits of a second, if it is known
//	traceparent     Event.Traceparent, if there is one
//	sequence        Record.Sequence, if the store keeps one
//
// and then, in no order, the event's own under their own names; one whose name
// is among those above is given as "header." and that name. So is one named
// key: a sink to a destination that has no keys of its own adds the event's,
// if it has one, under that name.
func Headers(m *Message, f func(name, value string)) {
	f("id", m.ID)
	f("type", m.Type)
	f("aggregate_type", m.AggregateType)
	f("aggregate_id", m.AggregateID)
	f("content_type", m.ContentType)
	if !m.CreatedAt.IsZero() {
		f("created_at", formatCreatedAt(m.CreatedAt))
	}
	if m.Traceparent != "" {
		f("traceparent", m.Traceparent)
	}
	if !m.Sequence.IsZero() {
		f("sequence", m.Sequence.String())
	}
	for name, value := range m.Headers {
		if reserved[name] {
			name = HeaderPrefix + name
		}
		f(name, value)
	}
}
