package config

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
)

// The JSON Schema is generated from the same comments and tags as the reference.
func TestReferenceJSONSchema(t *testing.T) {
	switch want := generateJSONSchema(t); {
	case *update:
		if err := os.WriteFile("outrider.schema.json", []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case JSONSchema != want:
		t.Error("outrider.schema.json is out of date; in this package, run: go test -run TestReference -update")
	}
}

// jsonSchema is the part of draft 7, the version with the widest editor support, that the generator uses.
type jsonSchema struct {
	Dialect     string                `json:"$schema,omitempty"`
	Comment     string                `json:"$comment,omitempty"`
	Ref         string                `json:"$ref,omitempty"`
	Description string                `json:"description,omitempty"`
	Default     json.RawMessage       `json:"default,omitempty"`
	Type        []string              `json:"type,omitempty"`
	Const       *bool                 `json:"const,omitempty"`
	Enum        []string              `json:"enum,omitempty"`
	Pattern     string                `json:"pattern,omitempty"`
	Minimum     json.Number           `json:"minimum,omitempty"`
	Maximum     json.Number           `json:"maximum,omitempty"`
	Items       *jsonSchema           `json:"items,omitempty"`
	AnyOf       []jsonSchema          `json:"anyOf,omitempty"`
	Required    []string              `json:"required,omitempty"`
	Additional  *bool                 `json:"additionalProperties,omitempty"`
	Patterns    map[string]jsonSchema `json:"patternProperties,omitempty"`
	Properties  map[string]jsonSchema `json:"properties,omitempty"`
	Definitions map[string]jsonSchema `json:"definitions,omitempty"`
}

func generateJSONSchema(t *testing.T) string {
	t.Helper()
	g := jsonSchemaGenerator{comments: comments(t), definitions: valueDefinitions()}
	root := g.block(reflect.TypeFor[Config]())
	root.Dialect = "http://json-schema.org/draft-07/schema#"
	root.Comment = "Generated from the configuration structs. Do not edit."
	root.Description = "Outrider configuration"
	root.Patterns = map[string]jsonSchema{"^" + extensionPrefix: {Description: "Ignored; holds YAML anchors."}}
	root.Definitions = g.definitions
	text, err := json.MarshalIndent(root, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	// Short objects and lists of words take one line each.
	short := regexp.MustCompile(`\{\n.*\n *\}|\[(\n *"[^"]*",?)+\n *\]`)
	return short.ReplaceAllStringFunc(string(text), flat) + "\n"
}

func definition(name string) jsonSchema { return jsonSchema{Ref: "#/definitions/" + name} }

func ofType(names ...string) jsonSchema { return jsonSchema{Type: names} }

func anyOf(forms ...jsonSchema) jsonSchema { return jsonSchema{AnyOf: forms} }

func matching(pattern string) jsonSchema {
	return jsonSchema{Type: []string{"string"}, Pattern: pattern}
}

// inAnyCase matches the words without a flag, for which JSON Schema has no syntax.
func inAnyCase(words []string) jsonSchema {
	bothCases := func(letter string) string { return "[" + strings.ToLower(letter) + strings.ToUpper(letter) + "]" }
	return matching("^(" + regexp.MustCompile(`[a-zA-Z]`).ReplaceAllStringFunc(strings.Join(words, "|"), bothCases) + ")$")
}

func valueDefinitions() map[string]jsonSchema {
	variable, text := definition("variable"), definition("text")
	reference := func(key string) jsonSchema {
		return jsonSchema{Type: []string{"object"}, Required: []string{key}, Additional: new(false), Properties: map[string]jsonSchema{key: text}}
	}
	return map[string]jsonSchema{
		"variable": matching(`\$\{`),
		"text":     ofType("string", "number", "boolean"),
		"digits":   anyOf(matching(integerForm.String()), variable),
		"boolean":  anyOf(ofType("boolean"), inAnyCase(slices.Sorted(maps.Keys(booleans))), variable),
		"size":     anyOf(ofType("integer"), matching(sizeForm.String()), variable),
		"sql":      reference("sql"),
		"header_sql": {Type: []string{"object"}, Required: []string{"name", "sql"}, Additional: new(false),
			Properties: map[string]jsonSchema{"name": text, "sql": text}},
		"secret": anyOf(reference("env"), reference("file"), text),
		"duration": anyOf(matching(`^\+?(0|([\d.]+(ns|us|µs|μs|ms|s|m|h|d))+)$`), matching(isoDuration.String()), variable,
			jsonSchema{Type: []string{"integer"}, Minimum: "0", Maximum: "0"}),
	}
}

type jsonSchemaGenerator struct {
	comments    map[string]string
	definitions map[string]jsonSchema
}

func (g *jsonSchemaGenerator) block(t reflect.Type) jsonSchema {
	s := jsonSchema{Type: []string{"object", "null"}, Additional: new(false), Properties: map[string]jsonSchema{}}
	for f := range t.Fields() {
		name := f.Tag.Get("yaml")
		if name == "" {
			continue
		}
		if f.Tag.Get("needed") != "" {
			s.Type, s.Required = []string{"object"}, append(s.Required, name)
		}
		if t == reflect.TypeFor[rowstore.Status]() && name == "pending" { // see decoder.table
			f.Type = reflect.TypeFor[[]string]()
		}
		s.Properties[name] = g.property(f, g.comments[t.Name()+"."+f.Name])
	}
	return s
}

func (g *jsonSchemaGenerator) property(f reflect.StructField, comment string) jsonSchema {
	s := jsonSchema{Description: comment + limits(f), AnyOf: g.forms(f.Type, f.Tag)}
	if words := keywords(f.Tag); len(words) > 0 && (!isNumber(words[0]) || f.Tag.Get("enum") != "") {
		s.AnyOf = append([]jsonSchema{{Enum: words}, inAnyCase(words)}, s.AnyOf...)
		if slices.Contains(words, Off) {
			s.AnyOf = append(s.AnyOf, jsonSchema{Const: new(false)})
		}
	}
	if meaning := cmp.Or(f.Tag.Get("means"), f.Tag.Get("default")); meaning != "" {
		s.Description += " Default: " + meaning + "."
	}
	if value := f.Tag.Get("default"); json.Valid([]byte(value)) {
		s.Default = json.RawMessage(value)
	} else if value != "" {
		s.Default = json.RawMessage(strconv.Quote(value))
	}
	return s
}

// forms returns the ways to write a value, other than its keywords.
func (g *jsonSchemaGenerator) forms(t reflect.Type, tag reflect.StructTag) []jsonSchema {
	named := map[reflect.Type]string{secretType: "secret", durationType: "duration", sizeType: "size", reflect.TypeFor[bool](): "boolean"}
	switch {
	case t.Kind() == reflect.Pointer:
		return g.forms(t.Elem(), tag)
	case t.Kind() == reflect.Slice:
		return g.listForms(t.Elem(), itemTag(tag))
	case t.Kind() == reflect.Map:
		return []jsonSchema{{Type: []string{"object"}, Patterns: map[string]jsonSchema{"^": anyOf(g.forms(t.Elem(), itemTag(tag))...)}}}
	case tag.Get("sql") == unnamedSQL:
		return []jsonSchema{definition("text"), definition("sql")}
	case tag.Get("sql") == namedSQL:
		return []jsonSchema{definition("text"), definition("header_sql")}
	case tag.Get("enum") != "":
		return []jsonSchema{definition("variable")}
	case t.Kind() == reflect.Int && named[t] == "":
		number := jsonSchema{Type: []string{"integer"}, Minimum: json.Number(tag.Get("min")), Maximum: json.Number(tag.Get("max"))}
		return []jsonSchema{number, definition("digits")}
	case blockType(t) != nil:
		g.definitions[t.Name()] = g.block(t)
		if t == taskTypeType {
			return []jsonSchema{definition(t.Name()), definition("text")}
		}
		return []jsonSchema{definition(t.Name())}
	}
	return []jsonSchema{definition(cmp.Or(named[t], "text"))}
}

func (g *jsonSchemaGenerator) listForms(element reflect.Type, tag reflect.StructTag) []jsonSchema {
	list := jsonSchema{Type: []string{"array"}, Items: new(anyOf(g.forms(element, tag)...))}
	switch {
	case element == secretType:
		return []jsonSchema{list, definition("secret")}
	case isSplittable(element):
		return []jsonSchema{list, definition("text")}
	}
	return []jsonSchema{list}
}
