package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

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
