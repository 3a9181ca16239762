package api

import (
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

const jsonType = "application/json"

// document is the OpenAPI document. huma generates its schemas and validates requests
// against them. huma.Register is not used: it needs a tagged copy of each request type,
// and its error format is a global that belongs to the embedding program.
type document struct{ openAPI huma.OpenAPI }

func newDocument() *document {
	return &document{huma.OpenAPI{
		OpenAPI: "3.1.0",
		Info:    &huma.Info{Title: "Outrider admin API", Version: "1"},
		Components: &huma.Components{
			Schemas: huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer),
			SecuritySchemes: map[string]*huma.SecurityScheme{
				"bearer": {Type: "http", Scheme: "bearer"},
				"basic":  {Type: "http", Scheme: "basic"},
			},
		},
		Security: []map[string][]string{{"bearer": {}}, {"basic": {}}},
	}}
}

func (d *document) serve(w http.ResponseWriter, r *http.Request) {
	caller, openAPI := web.CallerOf(r.Context()), d.openAPI
	if caller.Prefix != "" {
		openAPI.Servers = []*huma.Server{{URL: caller.Prefix}}
	}
	if err := writeJSON(w, &openAPI); err != nil {
		web.NewProblem(http.StatusInternalServerError, err.Error(), "").Write(w)
	}
}

// add documents an endpoint and returns the decoder of its requests.
func (d *document) add(s spec, request, result reflect.Type) input {
	in := input{spec: s, registry: d.openAPI.Components.Schemas}
	fields := huma.SchemaFromType(in.registry, request)
	in.takeParameters(fields, func(name string) bool { return s.method == http.MethodGet || s.inPath(name) })
	if !s.global {
		in.takeParameters(huma.SchemaFromType(in.registry, reflect.TypeFor[Table]()), func(string) bool { return true })
	}
	op := &huma.Operation{
		OperationID: s.id, Method: s.method, Path: Root + s.path, Summary: s.summary, Tags: strings.Split(s.path, "/")[1:2],
		Description: "Requires the " + string(s.role) + " role.", Extensions: map[string]any{"x-role": s.role},
		Parameters: in.parameters,
		Responses: map[string]*huma.Response{
			"200":     d.response("Success", jsonType, result),
			"default": d.response("Error", web.ProblemType, reflect.TypeFor[web.Problem]()),
		},
	}
	if s.method == http.MethodPost {
		in.body = &huma.Schema{Type: huma.TypeObject, Properties: fields.Properties, Required: fields.Required, AdditionalProperties: false}
		in.body.PrecomputeMessages()
		op.RequestBody = &huma.RequestBody{Required: len(fields.Required) > 0, Content: map[string]*huma.MediaType{jsonType: {Schema: in.body}}}
	}
	d.openAPI.AddOperation(op)
	return in
}

func (d *document) response(description, mediaType string, body reflect.Type) *huma.Response {
	registry := d.openAPI.Components.Schemas
	schema := registry.Schema(body, true, "")
	for _, component := range registry.Map() {
		component.AdditionalProperties = nil // later versions can add fields
	}
	return &huma.Response{Description: description, Content: map[string]*huma.MediaType{mediaType: {Schema: schema}}}
}

// takeParameters moves the selected properties of an object to the parameters.
func (in *input) takeParameters(object *huma.Schema, selected func(name string) bool) {
	for _, name := range slices.Sorted(maps.Keys(object.Properties)) {
		if !selected(name) {
			continue
		}
		schema := object.Properties[name]
		p := &huma.Param{Name: name, In: "query", Schema: schema, Description: schema.Description, Required: slices.Contains(object.Required, name)}
		if in.inPath(name) {
			p.In, p.Required = "path", true
		}
		schema.Nullable = false
		in.parameters = append(in.parameters, p)
		delete(object.Properties, name)
		object.Required = slices.DeleteFunc(object.Required, func(required string) bool { return required == name })
	}
}
