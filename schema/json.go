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

// formatAdvice ends the message for a value that violates a format.
const formatAdvice = "; ignore_formats turns off format checks"

type jsonCodec struct {
	schema *jsonschema.Schema
	rule   *jsonRule
	// newValidator compiles another copy of schema. idle holds the copies that are not in use.
	newValidator func() *meteredValidator
	idle         chan *meteredValidator
}

// jsonLoader replaces the library's loader, which reads any file: URL. It opens each file once.
type jsonLoader struct {
	open  opener
	texts map[string]string // by URL
}

func (l *jsonLoader) Load(address string) (_ any, err error) {
	text, known := l.texts[address]
	if !known {
		if text, err = l.open(fileName(address)); err != nil {
			return nil, err
		}
		l.texts[address] = text
	}
	if err := checkSchemaLimits(text); err != nil {
		return nil, err
	}
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, cmp.Or(checkSyntax(text), err)
	}
	return document, nil
}

// fileName returns the path of one of a Source's own files, or else the URL.
func fileName(address string) string {
	if u, err := url.Parse(address); err == nil && u.Scheme == localScheme {
		return strings.TrimPrefix(u.Path, "/")
	}
	return address
}

// dynamic reports that a subschema's meaning may depend on the path to it.
func (l *jsonLoader) dynamic() bool {
	for _, text := range l.texts {
		if strings.Contains(text, "$dynamicAnchor") || strings.Contains(text, "$recursiveAnchor") {
			return true
		}
	}
	return false
}

// jsonOptions are the settings of a Source that apply to JSON Schema.
type jsonOptions struct{ registered, ignoreFormats bool }

func compileJSON(name, text string, open opener, o jsonOptions) (*jsonCodec, error) {
	address := (&url.URL{Scheme: localScheme, Path: "/" + name}).String()
	loader := &jsonLoader{open: open, texts: map[string]string{address: text}}
	compiler := &jsonCompiler{loader: loader, address: address, ignoreFormats: o.ignoreFormats}
	compiled, err := compiler.chooseDraft(o.registered)
	if err != nil {
		return nil, loader.explain(name, err)
	}
	c := &jsonCodec{schema: compiled, rule: &jsonRule{schema: compiled, delegated: true}, idle: make(chan *meteredValidator, idleValidators)}
	if !loader.dynamic() {
		c.rule = ruleSet{}.compile(compiled)
	}
	c.newValidator = func() *meteredValidator { return newMeteredValidator(compiler) }
	return c, nil
}

// validate lets the library decide on, and explain, every payload that the scanner does not accept.
func (c *jsonCodec) validate(payload []byte, _ bool) *InvalidError {
	scanner := jsonScanner{data: payload, library: libraryRun{codec: c, work: work{budget: budgetFor(payload)}}}
	library := &scanner.library
	defer library.release()
	accepted := scanner.document(c.rule)
	switch {
	case library.exceeded():
		return library.limitError()
	case accepted:
		return nil
	}
	value, invalid := decodeJSON(payload)
	if invalid != nil {
		return invalid
	}
	library.budget = budgetFor(payload) // for the second pass
	violation, violated := errors.AsType[*jsonschema.ValidationError](library.validate(c.schema, value))
	switch {
	case library.exceeded():
		return library.limitError()
	case violated:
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
	// The tag of a union is only at fault if no branch has an error at least as deep.
	var causes, ofTags []*InvalidError
	for _, cause := range e.Causes {
		if format, ok := cause.ErrorKind.(*kind.Format); ok && errors.As(format.Err, new(*tagError)) {
			ofTags = append(ofTags, describeViolation(cause))
		} else {
			causes = append(causes, describeViolation(cause))
		}
	}
	if len(causes) == 0 || len(ofTags) > 0 && deepest(ofTags).depth() > deepest(causes).depth() {
		return deepest(ofTags)
	}
	return deepest(causes)
}

func (e *InvalidError) depth() int { return strings.Count(e.Path, "/") }

func deepest(causes []*InvalidError) *InvalidError {
	return slices.MinFunc(causes, func(a, b *InvalidError) int {
		return cmp.Or(cmp.Compare(b.depth(), a.depth()), cmp.Compare(a.Path, b.Path), cmp.Compare(a.vagueness(), b.vagueness()))
	})
}

// vagueness orders the errors of one field. In a union, the branch that has the value's type
// explains more than the other branches.
func (e *InvalidError) vagueness() int {
	switch {
	case strings.HasSuffix(e.Problem, formatAdvice):
		return 0
	case strings.HasPrefix(e.Problem, "expected "):
		return 2
	}
	return 1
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
		if tag, ok := errors.AsType[*tagError](k.Err); ok {
			return invalidf("is not an allowed value").within(tag.property)
		}
		return invalidf("is not a valid %s%s", k.Want, formatAdvice)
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

// anyValue has one address, so that a ruleSet compiles it once.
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
