package schema

import (
	"bytes"
	"cmp"
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// localScheme is the URL scheme of a Source's own files.
const localScheme = "schema"

type jsonCodec struct {
	schema *jsonschema.Schema
	rule   *jsonRule
}

// jsonLoader replaces the library's loader, which reads any file: URL.
type jsonLoader struct {
	open opener
	// dynamic reports that a subschema's meaning may depend on the path to it.
	dynamic bool
}

func (l *jsonLoader) Load(address string) (any, error) {
	if u, err := url.Parse(address); err == nil && u.Scheme == localScheme {
		address = strings.TrimPrefix(u.Path, "/")
	}
	text, err := l.open(address)
	if err != nil {
		return nil, err
	}
	return l.parse(text)
}

func (l *jsonLoader) parse(text string) (any, error) {
	l.dynamic = l.dynamic || strings.Contains(text, "$dynamicAnchor") || strings.Contains(text, "$recursiveAnchor")
	return jsonschema.UnmarshalJSON(strings.NewReader(text))
}

func compileJSON(name, text string, open opener) (*jsonCodec, error) {
	loader := &jsonLoader{open: open}
	document, err := loader.parse(text)
	if err != nil {
		return nil, err
	}
	compiler := jsonschema.NewCompiler()
	compiler.UseLoader(loader)
	compiler.DefaultDraft(jsonschema.Draft2020)
	compiler.AssertFormat()
	address := (&url.URL{Scheme: localScheme, Path: "/" + name}).String()
	if err := compiler.AddResource(address, document); err != nil {
		return nil, err
	}
	compiled, err := compiler.Compile(address)
	if err != nil {
		return nil, err
	}
	if loader.dynamic {
		return &jsonCodec{compiled, &jsonRule{schema: compiled, delegated: true}}, nil
	}
	return &jsonCodec{compiled, ruleSet{}.compile(compiled)}, nil
}

// validate lets the library decide on, and explain, every payload that the scanner does not accept.
func (c *jsonCodec) validate(payload []byte, _ bool) *InvalidError {
	if scanner := (jsonScanner{data: payload}); scanner.document(c.rule) {
		return nil
	}
	value, invalid := decodeJSON(payload)
	if invalid != nil {
		return invalid
	}
	if violation, ok := errors.AsType[*jsonschema.ValidationError](c.schema.Validate(value)); ok {
		return describeViolation(violation)
	}
	return nil
}

func (c *jsonCodec) encode(dst, payload []byte, _ bool) ([]byte, *InvalidError) {
	return append(dst, payload...), c.validate(payload, true)
}

// decodeJSON applies the limits on payloads, and returns numbers as json.Number.
func decodeJSON(payload []byte) (any, *InvalidError) {
	if invalid := checkJSON(payload); invalid != nil {
		return nil, invalid
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(payload))
	if err != nil {
		return nil, invalidf("is not valid JSON")
	}
	return value, nil
}

// describeViolation returns the most deeply nested cause. The choice is
// deterministic, so that equal failures form one group.
func describeViolation(e *jsonschema.ValidationError) *InvalidError {
	if _, ofName := e.ErrorKind.(*kind.PropertyNames); len(e.Causes) == 0 || ofName {
		invalid := describeKeyword(e.ErrorKind)
		for _, field := range slices.Backward(e.InstanceLocation) {
			invalid = invalid.within(field)
		}
		return invalid
	}
	causes := make([]*InvalidError, len(e.Causes))
	for i, cause := range e.Causes {
		causes[i] = describeViolation(cause)
	}
	return deepest(causes)
}

func deepest(causes []*InvalidError) *InvalidError {
	return slices.MinFunc(causes, func(a, b *InvalidError) int {
		return cmp.Or(cmp.Compare(strings.Count(b.Path, "/"), strings.Count(a.Path, "/")), cmp.Compare(a.Path, b.Path))
	})
}

// describeKeyword replaces the library's messages, which quote the payload.
func describeKeyword(violated jsonschema.ErrorKind) *InvalidError {
	switch k := violated.(type) {
	case *kind.Required:
		return invalidf("is required").within(k.Missing[0])
	case *kind.DependentRequired:
		return invalidf("is required with %s", k.Prop).within(k.Missing[0])
	case *kind.AdditionalProperties:
		return invalidf("is not in the schema").within(slices.Min(k.Properties))
	case *kind.Type:
		return invalidf("expected %s, got %s", strings.Join(k.Want, " or "), k.Got)
	case *kind.Enum, *kind.Const:
		return invalidf("is not an allowed value")
	case *kind.Format:
		return invalidf("is not a valid %s", k.Want)
	case *kind.Pattern:
		return invalidf("does not match the pattern %s", k.Want)
	}
	if keyword := violated.KeywordPath(); len(keyword) > 0 {
		return invalidf("violates %s", keyword[0])
	}
	return invalidf("is not allowed")
}

// annotations are the fields of jsonschema.Schema that constrain nothing.
var annotations = strings.Fields(`DraftVersion Location ID Anchor RecursiveAnchor DynamicAnchor
	Title Description Default Comment ReadOnly WriteOnly Examples Deprecated`)

// keywords returns the names of the constraining fields that s sets, with some
// exceptions. Reflection ensures that a field of a later library version is not ignored.
func keywords(s *jsonschema.Schema, except ...string) []string {
	var names []string
	for field, value := range reflect.ValueOf(s).Elem().Fields() {
		if field.IsExported() && !value.IsZero() && !slices.Contains(annotations, field.Name) && !slices.Contains(except, field.Name) {
			names = append(names, field.Name)
		}
	}
	return names
}

// anyValue has one address, so that a comparison recognizes a cycle through it.
var anyValue = &jsonschema.Schema{}

// dereference follows references that have no sibling keywords. nil allows any value.
func dereference(s *jsonschema.Schema) *jsonschema.Schema {
	if s == nil {
		return anyValue
	}
	for hops := 0; hops < MaxDepth && s.Ref != nil && len(keywords(s, "Ref")) == 0; hops++ {
		s = s.Ref
	}
	return s
}

// additionalProperties returns the schema of undeclared properties, or nil if there is no constraint.
func additionalProperties(s *jsonschema.Schema) *jsonschema.Schema {
	if allowed, ok := s.AdditionalProperties.(bool); ok && !allowed {
		return &jsonschema.Schema{Bool: &allowed}
	}
	additional, _ := s.AdditionalProperties.(*jsonschema.Schema)
	return additional
}

// arrayItems returns the schema of array elements in any draft, and whether the array is a tuple instead.
func arrayItems(s *jsonschema.Schema) (items *jsonschema.Schema, tuple bool) {
	items, single := s.Items.(*jsonschema.Schema)
	return cmp.Or(items, s.Items2020), s.Items != nil && !single || s.PrefixItems != nil
}

// allowedValues returns the values of const or enum, or nil.
func allowedValues(s *jsonschema.Schema) []any {
	switch {
	case s.Const != nil:
		return []any{*s.Const}
	case s.Enum != nil:
		return append([]any{}, s.Enum.Values...)
	}
	return nil
}

// typeSet is a set of JSON types.
type typeSet uint8

const (
	typeNull typeSet = 1 << iota
	typeBoolean
	typeInteger
	typeFraction
	typeString
	typeArray
	typeObject

	typeNumber = typeInteger | typeFraction
	typeAny    = typeObject<<1 - 1
)

var typesByName = map[string]typeSet{"null": typeNull, "boolean": typeBoolean, "integer": typeInteger, "number": typeNumber,
	"string": typeString, "array": typeArray, "object": typeObject}

func typesOf(s *jsonschema.Schema) (set typeSet) {
	switch {
	case s.Bool != nil && !*s.Bool:
		return 0
	case s.Types == nil:
		return typeAny
	}
	for _, name := range s.Types.ToStrings() {
		set |= typesByName[name]
	}
	return set
}
