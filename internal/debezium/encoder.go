// Package debezium encodes events as the Kafka records that Debezium's outbox event router and
// Kafka Connect's converters produce. The tests in test/debezium compare it with those programs.
package debezium

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/sink"
)

// Encoder implements kafkasink.Encoder. It is safe for concurrent use.
type Encoder struct {
	format       config.Debezium
	key, payload *column
	fields       []field
	envelope     []field
	context      []kafkasink.Header
	verbatim     bool // the value is the payload, unless that is NULL
}

type field struct {
	config.DebeziumField
	column *column
}

// NewEncoder fails if the default of a column does not have the column's type.
func NewEncoder(format config.Debezium) (_ *Encoder, err error) {
	e := &Encoder{format: format}
	if e.key, err = newColumn(format.Key); err != nil {
		return nil, fmt.Errorf("debezium.key.default: %w", err)
	}
	if e.payload, err = newColumn(format.Payload); err != nil {
		return nil, fmt.Errorf("debezium.payload.default: %w", err)
	}
	if e.payload.kind == kindBytes {
		e.payload.parse = nil // unlike other columns, the payload is not hexadecimal
	}
	for i, f := range format.Fields {
		c, err := newColumn(f.Column)
		if err != nil {
			return nil, fmt.Errorf("debezium.fields[%d].column.default: %w", i, err)
		}
		if f.Name = cmp.Or(f.Name, f.From); f.Place == "envelope" {
			e.envelope = append(e.envelope, field{f, c})
		} else {
			e.fields = append(e.fields, field{f, c})
		}
	}
	e.verbatim = !isJSON(format.ValueConverter) && e.payload.parse == nil && format.Expand == nil && len(e.envelope) == 0 && !format.TombstoneOnEmpty
	if format.LogicalName != "" {
		e.context = []kafkasink.Header{
			{Name: "__debezium.context.connectorLogicalName", Value: format.LogicalName},
			{Name: "__debezium.context.taskId", Value: "0"},
			{Name: "__debezium.context.connectorName", Value: "postgresql"},
			{Name: "__debezium.context.runId", Value: outrider.NewID()},
		}
	}
	return e, nil
}

// Encode implements kafkasink.Encoder.
func (e *Encoder) Encode(m *sink.Message, r *kafkasink.Record) error {
	key, err := e.key.read(m.Key, m.Key != "" || m.Headers[header.NullKey] == "" && m.AggregateID == "")
	if err != nil {
		return fmt.Errorf("key: %w", err)
	}
	r.Key = convert(e.format.KeyConverter, &e.key.schema, key)
	r.Headers = append(append(r.Headers, e.context...), kafkasink.Header{Name: "id", Value: cmp.Or(m.Headers[header.SourceID], m.ID)})
	for i := range e.fields {
		if err := e.fields[i].place(m, r); err != nil {
			return err
		}
	}
	r.Value, err = e.value(m)
	return err
}

func (e *Encoder) value(m *sink.Message) ([]byte, error) {
	if e.verbatim && m.Payload != nil {
		return m.Payload, nil
	}
	s := &e.payload.schema
	v, err := e.payload.read(string(m.Payload), m.Payload != nil)
	if err != nil {
		return nil, fmt.Errorf("payload: %w", err)
	}
	if e.format.TombstoneOnEmpty && v.kind != kindBytes && !strings.ContainsFunc(v.text, func(r rune) bool { return r > ' ' }) {
		return nil, nil
	}
	if e.format.Expand != nil && v.kind == kindString {
		inferred, parsed, err := expand(e.format.Expand, v.text)
		if err != nil {
			return nil, err
		}
		if inferred != nil {
			s, v = inferred, parsed
		}
	}
	if len(e.envelope) > 0 {
		return e.wrap(m, s, v)
	}
	return convert(e.format.ValueConverter, s, v), nil
}

// wrap encodes an envelope around the payload.
func (e *Encoder) wrap(m *sink.Message, payloadSchema *schema, payload value) (_ []byte, err error) {
	s := &schema{kind: kindStruct, name: e.format.SchemaPrefix + "." + m.AggregateType + ".Value"}
	if text, ok := m.Headers[e.format.VersionFrom]; ok && e.format.VersionFrom != "" {
		if s.version, err = kindInt32.parse(text); err != nil {
			return nil, fmt.Errorf("header %s: the schema version %.60q is not an integer", e.format.VersionFrom, text)
		}
	}
	members := &ordered[value]{}
	s.fields.set("payload", payloadSchema)
	members.set("payload", payload)
	for _, f := range e.envelope {
		v, err := f.read(m)
		if err != nil {
			return nil, err
		}
		s.fields.set(f.Name, &f.column.schema)
		members.set(f.Name, v)
	}
	return convert(e.format.ValueConverter, s, value{kind: kindStruct, members: members}), nil
}

func (f *field) read(m *sink.Message) (value, error) {
	text, present := m.Headers[f.From]
	v, err := f.column.read(text, present)
	if err != nil {
		return v, fmt.Errorf("header %s: %w", f.From, err)
	}
	return v, nil
}

// place sets a header or the partition.
func (f *field) place(m *sink.Message, r *kafkasink.Record) error {
	switch v, err := f.read(m); {
	case err != nil:
		return err
	case f.Place == "header":
		if v.kind == kindBytes {
			v.text = base64.StdEncoding.EncodeToString([]byte(v.text))
		}
		r.Headers = append(r.Headers, kafkasink.Header{Name: f.Name, Value: v.text, Null: v.kind == kindNull})
	case v.kind != kindNull:
		n, err := strconv.ParseUint(v.text, 10, 31)
		if err != nil {
			return fmt.Errorf("header %s: %.60q is not a partition number", f.From, v.text)
		}
		r.Partition = int32(n)
	}
	return nil
}
