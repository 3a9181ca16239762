package schema

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"github.com/outrider-dev/outrider/schema/internal/ecmaregexp"
)

// laterKeywords are the fields of jsonschema.Schema for the keywords that draft 7 would ignore.
var laterKeywords = strings.Fields(`PrefixItems UnevaluatedItems UnevaluatedProperties DependentRequired DependentSchemas
	MinContains MaxContains DynamicRef`)

// jsonCompiler compiles copies of one JSON Schema.
type jsonCompiler struct {
	loader        *jsonLoader
	address       string
	ignoreFormats bool
	// draft applies to the files that have no $schema.
	draft *jsonschema.Draft
	// patterns are shared by all copies.
	patterns ecmaregexp.Compiler
}

// chooseDraft sets the draft, and compiles the schema for the first time. It prefers draft 7 for a
// registered schema, as Confluent's registry does, and otherwise 2020-12, unless the schema's
// keywords show that it is written for the other one.
func (c *jsonCompiler) chooseDraft(registered bool) (*jsonschema.Schema, error) {
	c.draft = jsonschema.Draft2020
	latest, err := c.compile(nil)
	if tryDraft7 := isDraft7Tuple(err) || registered && (err != nil || !hasLaterKeywords(latest)); !tryDraft7 {
		return latest, err
	}
	c.draft = jsonschema.Draft7
	if older, olderErr := c.compile(nil); olderErr == nil || err != nil {
		return older, olderErr
	}
	c.draft = jsonschema.Draft2020 // it may refer to an $anchor, for example
	return latest, nil
}

// isDraft7Tuple reports that a compilation failed because items is an array.
func isDraft7Tuple(err error) bool {
	invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err)
	if !ok {
		return false
	}
	violation, ok := errors.AsType[*jsonschema.ValidationError](invalid.Err)
	return ok && hasArrayAsItems(violation)
}

func hasArrayAsItems(e *jsonschema.ValidationError) bool {
	if k, ok := e.ErrorKind.(*kind.Type); ok && k.Got == "array" && len(e.InstanceLocation) > 0 {
		return e.InstanceLocation[len(e.InstanceLocation)-1] == "items"
	}
	return slices.ContainsFunc(e.Causes, hasArrayAsItems)
}

func hasLaterKeywords(root *jsonschema.Schema) bool {
	return slices.ContainsFunc(subschemasOf(root), func(s *jsonschema.Schema) bool {
		return len(keywords(s, laterKeywords...)) < len(keywords(s))
	})
}

// subschemasOf includes root.
func subschemasOf(root *jsonschema.Schema) []*jsonschema.Schema {
	found := map[*jsonschema.Schema]bool{}
	findSubschemas(reflect.ValueOf(root), found)
	return slices.Collect(maps.Keys(found))
}

// compile returns a new copy, whose patterns use the budget of owner. owner can be nil.
func (c *jsonCompiler) compile(owner *meteredValidator) (*jsonschema.Schema, error) {
	document, err := c.loader.Load(c.address)
	if err != nil {
		return nil, err
	}
	compiler := jsonschema.NewCompiler()
	compiler.UseLoader(c.loader)
	compiler.DefaultDraft(c.draft)
	compiler.AssertFormat()
	compiler.UseRegexpEngine(func(source string) (jsonschema.Regexp, error) {
		compiled, err := c.patterns.Compile(source)
		return &jsonPattern{compiled, owner}, err
	})
	if err := compiler.AddResource(c.address, document); err != nil {
		return nil, err
	}
	root, err := compiler.Compile(c.address)
	if err != nil {
		return nil, err
	}
	for _, s := range subschemasOf(root) {
		if c.ignoreFormats { // the library has no such option before draft 2019-09
			s.Format = nil
		} else if s.Format != nil && s.Format.Name == regexFormat.Name {
			s.Format = regexFormat
		}
	}
	return root, nil
}
