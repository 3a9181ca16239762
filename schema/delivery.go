package schema

import (
	"cmp"
	"context"
	"encoding/binary"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Delivery validates, and optionally encodes, the events of one destination.
// Assign its Validate method to relay.Destination.Validate.
type Delivery struct {
	// Catalog provides the schemas. Required.
	Catalog *Catalog

	// Encoder converts payloads to the wire format. Every event then needs a
	// version. Default: payloads are sent unchanged.
	Encoder *Encoder
}

// Validate returns the record to send to a topic. If a schema or its ID is not
// cached, it waits up to 100 ms for each, and then returns an *UnavailableError.
func (d Delivery) Validate(r *outrider.Record, topic string) (*outrider.Record, error) {
	ref, err := d.Catalog.refOf(&r.Event, d.Encoder != nil)
	if err != nil || ref.Version == "" {
		return r, err
	}
	s, err := d.Catalog.schemas.getPromptly(ref).result(ref)
	if err != nil {
		return r, err
	}
	if d.Encoder != nil {
		return d.Encoder.encode(s, r, topic)
	}
	return r, s.Validate(r.Payload, r.ContentType)
}

// Preview validates an event as Validate would, but waits for its schema and registers nothing.
func (d Delivery) Preview(ctx context.Context, e outrider.Event) error {
	if _, err := d.Catalog.refOf(&e, d.Encoder != nil); err != nil {
		return err
	}
	return d.Catalog.Validate(ctx, e)
}

// EncoderConfig decides how an Encoder finds the ID of a schema from a Dir.
// A schema from the Encoder's own Registry already has one.
type EncoderConfig struct {
	// Subject is a template with {topic} and {type}. Default: "{topic}-value".
	Subject string
	// Register adds missing schemas to the registry. By default, their events wait.
	Register bool
}

// Encoder produces Confluent's wire format: a zero byte, a four-byte schema ID and the payload.
type Encoder struct {
	registry *Registry
	ids      *cache[registration, int]
}

// registration is the key of an ID. A Catalog returns the same pointer until a schema changes.
type registration struct {
	topic  string
	schema *Schema
}

// NewEncoder returns an Encoder that caches the IDs of a registry.
func NewEncoder(registry *Registry, c EncoderConfig) *Encoder {
	return &Encoder{registry, newCache(func(ctx context.Context, r registration, _ int) (int, error) {
		subject := strings.NewReplacer("{topic}", r.topic, "{type}", r.schema.Ref.Type).Replace(cmp.Or(c.Subject, "{topic}-value"))
		return registry.identify(ctx, subject, r.schema, c.Register)
	})}
}

// wireContentType replaces the event's content type, because no format's parser accepts the prefix.
const wireContentType = "application/octet-stream"

func (e *Encoder) encode(s *Schema, r *outrider.Record, topic string) (_ *outrider.Record, err error) {
	const prefix = 5
	payload, invalid := s.codec.encode(make([]byte, prefix, prefix+len(r.Payload)), r.Payload, namesJSON(r.ContentType))
	if invalid != nil {
		return r, invalid.of(s.Ref)
	}
	id := s.id
	if s.registry != e.registry {
		if id, err = e.ids.getPromptly(registration{topic, s}).result(s.Ref); err != nil {
			return r, err
		}
	}
	binary.BigEndian.PutUint32(payload[1:], uint32(id))
	encoded := *r
	encoded.Payload, encoded.ContentType = payload, wireContentType
	return &encoded, nil
}
