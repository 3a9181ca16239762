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
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

// input decodes the requests of one endpoint, as its OpenAPI operation describes them.
type input struct {
	spec
	registry   huma.Registry
	parameters []*huma.Param
	body       *huma.Schema // nil for GET
}

// object is a decoded JSON object.
type object = map[string]any

func (in input) invalid(format string, args ...any) error {
	return web.NewProblem(http.StatusBadRequest, fmt.Sprintf(format, args...), "see "+in.id+" in "+Root+"/openapi.json")
}

// decode merges the parameters and the body, and stores them in req.
func (in input) decode(r *http.Request, req any) (t Table, _ error) {
	fields, err := in.readBody(r)
	if err != nil {
		return t, err
	}
	if err := in.readParameters(r, fields); err != nil {
		return t, err
	}
	merged, err := json.Marshal(fields)
	if err == nil {
		err = errors.Join(json.Unmarshal(merged, req), json.Unmarshal(merged, &t))
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return t, in.invalid("%s is out of range", wrong.Field)
	} else if err != nil {
		return t, in.invalid("%v", err)
	}
	return t, nil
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
		if err := json.Unmarshal(data, &fields); err != nil {
			return nil, in.invalid("the body is not valid JSON: %v", err)
		}
	}
	for name, value := range fields {
		if err := in.checkField(name, value); err != nil {
			return nil, err
		}
	}
	return fields, in.validate("body", in.body, fields)
}

// checkField refuses what huma tolerates. A null filter, for example, would select everything.
func (in input) checkField(name string, value any) error {
	switch schema := in.body.Properties[name]; {
	case schema == nil:
		return in.invalid("unknown field %.100q; the fields are: %s", name, strings.Join(slices.Sorted(maps.Keys(in.body.Properties)), ", "))
	case value == nil && !schema.Nullable:
		return in.invalid("%s must not be null", name)
	case containsNUL(value):
		return in.invalid("%s must not contain NUL", name)
	}
	return nil
}

func containsNUL(value any) bool {
	text, _ := value.(string)
	list, _ := value.([]any)
	return strings.ContainsRune(text, 0) || slices.ContainsFunc(list, containsNUL)
}

func (in input) readParameters(r *http.Request, fields object) error {
	query := r.URL.Query()
	var known []string
	for _, p := range in.parameters {
		if p.In == "path" {
			fields[p.Name] = r.PathValue(p.Name)
			continue
		}
		known = append(known, p.Name)
		values := query[p.Name]
		switch {
		case values == nil:
			continue
		case p.Schema.Type == huma.TypeArray:
			fields[p.Name] = values
		case len(values) > 1:
			return in.invalid("parameter %s is repeated", p.Name)
		default:
			fields[p.Name] = parseScalar(p.Schema.Type, values[0])
		}
		if err := in.validate(p.Name, p.Schema, fields[p.Name]); err != nil {
			return err
		}
	}
	for name := range query {
		if !slices.Contains(known, name) {
			return in.invalid("unknown parameter %.100q; the parameters are: %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

// parseScalar returns text itself if it is not of the given type, which fails validation.
func parseScalar(schemaType, text string) any {
	switch schemaType {
	case huma.TypeBoolean:
		if b, err := strconv.ParseBool(text); err == nil {
			return b
		}
	case huma.TypeInteger, huma.TypeNumber:
		if n, err := strconv.ParseFloat(text, 64); err == nil {
			return n
		}
	}
	return text
}

// validate reports the first violation without the value, which can be a payload.
func (in input) validate(name string, schema *huma.Schema, value any) error {
	var result huma.ValidateResult
	huma.Validate(in.registry, schema, huma.NewPathBuffer([]byte(name), len(name)), huma.ModeWriteToServer, value, &result)
	if detail, ok := errors.AsType[*huma.ErrorDetail](errors.Join(result.Errors...)); ok {
		return in.invalid("%s: %s", detail.Location, detail.Message)
	}
	return nil
}

// writeJSON writes nothing if it returns an error.
func writeJSON(w http.ResponseWriter, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return web.NewProblem(http.StatusInternalServerError, "cannot encode the response: "+err.Error(), "")
	}
	w.Header().Set("Content-Type", jsonType)
	_, _ = w.Write(append(data, '\n')) // fails only if the client has disconnected
	return nil
}
