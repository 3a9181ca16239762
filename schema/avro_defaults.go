package schema

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// compileRegisteredAvro is like compileAvro, but treats the invalid default of a field as absent.
// Confluent's registry accepts such defaults, and a registered version cannot be corrected.
func compileRegisteredAvro(ctx context.Context, text string, references []string) (*avroCodec, error) {
	compiled, err := compileAvro(text, references)
	if err == nil || errors.Is(err, errSchemaLimit) {
		return compiled, err
	}
	var d avroDefaults
	for _, text := range append(slices.Clone(references), text) {
		document, syntaxErr := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if syntaxErr != nil {
			return nil, err
		}
		d.documents = append(d.documents, document)
		d.remove(document)
	}
	if d.codec, err = d.compile(); err != nil {
		return nil, err
	}
	d.restore(ctx, d.removed)
	return d.codec, ctx.Err()
}

// avroDefaults finds the valid defaults of a schema by removing all and restoring those that
// compile. The library, which decides what is valid, does not identify the field in its error.
type avroDefaults struct {
	documents []any // the references, and then the schema
	removed   []avroDefault
	codec     *avroCodec // with the defaults restored so far
}

type avroDefault struct {
	field map[string]any
	value any
}

// remove lists nested fields first, because the default of a record can rely on theirs.
func (d *avroDefaults) remove(definition any) {
	branches, _ := definition.([]any)
	for _, branch := range branches {
		d.remove(branch)
	}
	object, ok := definition.(map[string]any)
	if !ok {
		return
	}
	for _, key := range []string{"type", "items", "values"} {
		d.remove(object[key])
	}
	fields, _ := object["fields"].([]any)
	for _, element := range fields {
		field, _ := element.(map[string]any)
		d.remove(field["type"])
		if value, present := field["default"]; present {
			d.removed = append(d.removed, avroDefault{field, value})
			delete(field, "default")
		}
	}
}

// restore bisects the defaults until it has isolated the invalid ones.
func (d *avroDefaults) restore(ctx context.Context, defaults []avroDefault) {
	if ctx.Err() != nil {
		return
	}
	for _, def := range defaults {
		def.field["default"] = def.value
	}
	if compiled, err := d.compile(); err == nil {
		d.codec = compiled
		return
	}
	for _, def := range defaults {
		delete(def.field, "default")
	}
	if half := len(defaults) / 2; half > 0 {
		d.restore(ctx, defaults[:half])
		d.restore(ctx, defaults[half:])
	}
}

func (d *avroDefaults) compile() (*avroCodec, error) {
	texts := make([]string, len(d.documents))
	for i, document := range d.documents {
		text, err := json.Marshal(document)
		if err != nil {
			return nil, err
		}
		texts[i] = string(text)
	}
	last := len(texts) - 1
	return compileAvro(texts[last], texts[:last])
}
