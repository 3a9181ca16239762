// Package debezium encodes events as the Kafka records that Debezium's outbox event router and
// Kafka Connect's converters produce. The tests in test/debezium compare it with those programs.
package debezium

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/sink"
)

// Encoder implements kafkasink.Encoder. It is safe for concurrent use.
type Encoder struct {
	format             config.Debezium
	id, key, payload   *column
	fields             []field
	envelope           []field
	context, constants []kafkasink.Header
	verbatim           bool // the value is the payload, unless that is NULL
}

type field struct {
	config.DebeziumField
	column *column
}

// NewEncoder fails if the default of a column does not have the column's type.
func NewEncoder(format config.Debezium) (_ *Encoder, err error) {
	e := &Encoder{format: format}
	if e.id, err = newColumn(format.ID); err != nil {
		return nil, fmt.Errorf("debezium.id.default: %w", err)
	}
	if e.key, err = newColumn(format.Key); err != nil {
		return nil, fmt.Errorf("debezium.key.default: %w", err)
	}
	if e.payload, err = newColumn(format.Payload); err != nil {
		return nil, fmt.Errorf("debezium.payload.default: %w", err)
	}
	if format.Payload.Type == "bytes" { // unlike other columns, the payload is not hexadecimal
		e.payload.parse = nil
		if encode, ok := binaryEncodings[format.Payload.Encoding]; ok {
			e.payload.parse = func(data string) (string, error) { return encode([]byte(data)), nil }
		}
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
			e.constant("__debezium.context.connectorLogicalName", format.LogicalName),
			e.constant("__debezium.context.taskId", "0"),
			e.constant("__debezium.context.connectorName", cmp.Or(format.ConnectorName, "postgresql")),
			e.constant("__debezium.context.runId", outrider.NewID()),
		}
	}
	for _, entry := range format.AddHeaders {
		name, text, _ := strings.Cut(entry, "=")
		e.constants = append(e.constants, e.constant(name, text))
	}
	return e, nil
}

func (e *Encoder) constant(name, text string) kafkasink.Header {
	return e.header(name, &column{schema: schema{kind: kindString}}, value{kind: kindString, text: text})
}

func (e *Encoder) header(name string, c *column, v value) kafkasink.Header {
	if isJSON(e.format.HeaderConverter) {
		return kafkasink.Header{Name: name, Value: string(convert(e.format.HeaderConverter, &c.schema, v))}
	}
	return kafkasink.Header{Name: name, Value: c.simpleHeader(v), Null: v.kind == kindNull}
}

// Encode implements kafkasink.Encoder.
func (e *Encoder) Encode(m *sink.Message, r *kafkasink.Record) error {
	key, err := e.key.read(m.Key, m.Key != "" || m.Headers[header.NullKey] == "" && m.AggregateID == "")
	if err != nil {
		return fmt.Errorf("key: %w", err)
	}
	r.Key = convert(e.format.KeyConverter, &e.key.schema, key)
	id, err := e.id.read(cmp.Or(m.Headers[header.SourceID], m.ID), true)
	if err != nil {
		return fmt.Errorf("id: %w", err)
	}
	r.Headers = append(append(r.Headers, e.context...), e.header("id", e.id, id))
	for i := range e.fields {
		if err := e.place(&e.fields[i], m, r); err != nil {
			return err
		}
	}
	if omitted := e.format.OmitHeaders; len(omitted) > 0 {
		r.Headers = slices.DeleteFunc(r.Headers, func(h kafkasink.Header) bool { return slices.Contains(omitted, h.Name) })
	}
	r.Headers = append(r.Headers, e.constants...)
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
func (e *Encoder) place(f *field, m *sink.Message, r *kafkasink.Record) error {
	switch v, err := f.read(m); {
	case err != nil:
		return err
	case f.Place == "header":
		r.Headers = append(r.Headers, e.header(f.Name, f.column, v))
	case v.kind != kindNull:
		n, err := strconv.ParseUint(v.text, 10, 31)
		if err != nil {
			return fmt.Errorf("header %s: %.60q is not a partition number", f.From, v.text)
		}
		r.Partition = int32(n)
	}
	return nil
}
