package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/outrider-dev/outrider/ops"
)

// maxItems is the length of the longest list in any request.
const maxItems = ops.MaxOperationIDs

// bodyDecoder reads a JSON object one value at a time, and stops at the first error.
// Decoding it at once would need many times the memory of the body.
type bodyDecoder struct {
	input
	*json.Decoder
}

func (in input) readBody(r *http.Request) (object, error) {
	fields := object{}
	if in.body == nil {
		return fields, nil
	}
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	if data = bytes.TrimSpace(bytes.TrimPrefix(data, []byte("\uFEFF"))); len(data) > 0 {
		if data[0] != '{' || !utf8.Valid(data) {
			return nil, in.invalid("the body must be a JSON object in UTF-8")
		}
		if err := (bodyDecoder{in, json.NewDecoder(bytes.NewReader(data))}).readObject(fields); err != nil {
			return nil, err
		}
	}
	return fields, in.validate("body", in.body, fields)
}

func (d bodyDecoder) token() (json.Token, error) {
	token, err := d.Token()
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, d.invalid("the body is not valid JSON: %v", err)
	}
	return token, nil
}

func (d bodyDecoder) readObject(fields object) error {
	if _, err := d.token(); err != nil {
		return err
	}
	for d.More() {
		key, err := d.token()
		if err != nil {
			return err
		}
		name, _ := key.(string)
		if _, repeated := fields[name]; repeated {
			return d.invalid("%s is repeated", name)
		}
		if fields[name], err = d.readField(name); err != nil {
			return err
		}
	}
	if _, err := d.token(); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return d.invalid("the body is not valid JSON: text follows the object")
	}
	return nil
}

// readField refuses what huma tolerates. A null filter, for example, would select everything.
func (d bodyDecoder) readField(name string) (any, error) {
	schema := d.body.Properties[name]
	if schema == nil {
		return nil, d.invalid("unknown field %.100q; the fields are: %s", name, strings.Join(slices.Sorted(maps.Keys(d.body.Properties)), ", "))
	}
	token, err := d.token()
	switch {
	case err != nil:
		return nil, err
	case token == nil && !schema.Nullable:
		return nil, d.invalid("%s must not be null", name)
	case token == json.Delim('[') && schema.Type == huma.TypeArray:
		return d.readList(name, schema.Items)
	}
	return token, d.checkScalar(name, "body."+name, schema, token)
}

func (d bodyDecoder) readList(name string, schema *huma.Schema) ([]any, error) {
	list := []any{}
	for d.More() {
		if len(list) == maxItems {
			return nil, d.invalid("%s has more than %d items", name, maxItems)
		}
		token, err := d.token()
		if err == nil {
			err = d.checkScalar(name, fmt.Sprintf("body.%s[%d]", name, len(list)), schema, token)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, token)
	}
	_, err := d.token()
	return list, err
}

// checkScalar refuses nested objects and lists, which no request has.
func (d bodyDecoder) checkScalar(name, location string, schema *huma.Schema, token json.Token) error {
	if _, nested := token.(json.Delim); nested {
		return d.invalid("%s: expected %s", location, schema.Type)
	}
	if text, _ := token.(string); strings.ContainsRune(text, 0) {
		return d.invalid("%s must not contain NUL", name)
	}
	return d.validate(location, schema, token)
}
