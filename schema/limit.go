package schema

import (
	"errors"
	"maps"
	"reflect"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A validation may take baseSteps, and stepsPerByte for each byte of the payload. A step compares
// one value with one subschema. Nested unions can otherwise take exponential time.
const (
	baseSteps    = 100_000
	stepsPerByte = 4
	// A value costs another step for each of these amounts, because the library passes over all of it.
	membersPerStep = 8
	bytesPerStep   = 256
	// idleValidators is how many copies of a JSON Schema are kept for concurrent validations.
	idleValidators = 8
)

var errWorkLimit = errors.New("the work limit is reached")

// budget is the number of steps that remain for one payload.
type budget int

func budgetFor(payload []byte) budget { return budget(baseSteps + stepsPerByte*len(payload)) }

// spend accounts for one comparison of a decoded JSON value, and reports whether it is permitted.
func (b *budget) spend(value any) bool {
	size := 0
	switch v := value.(type) {
	case map[string]any:
		size = len(v) / membersPerStep
	case []any:
		size = len(v) / membersPerStep
	case string:
		size = len(v) / bytesPerStep
	}
	*b -= budget(1 + size)
	return !b.exceeded()
}

func (b *budget) exceeded() bool { return *b < 0 }

// workLimitProblem begins the error for a payload on which validation did not decide.
const workLimitProblem = "exceeds the work limit of validation"

func workLimitError() *InvalidError {
	return invalidf("%s; give each branch of the schema's nested unions a tag", workLimitProblem)
}

// work is the state of the work limit for one JSON payload.
type work struct {
	budget
	// exhaustedBy is the pattern that took the last step, if any.
	exhaustedBy *jsonPattern
}

// limitError requires that exceeded is true.
func (w *work) limitError() *InvalidError {
	if w.exhaustedBy != nil {
		return invalidf("%s while matching the pattern %s", workLimitProblem, w.exhaustedBy)
	}
	return workLimitError()
}

// meteredValidator is a copy of a JSON Schema that counts its steps. It validates one payload at a time.
//
// The library cannot be interrupted, but it checks a subschema's format before anything nested,
// and abandons the subschema if that fails. Each subschema therefore gets a format that counts.
type meteredValidator struct {
	work
	byLocation map[string]*jsonschema.Schema
}

func newMeteredValidator(compiler *jsonCompiler) *meteredValidator {
	m := &meteredValidator{byLocation: map[string]*jsonschema.Schema{}}
	root, _ := compiler.compile(m) // it only reads the texts that have compiled before
	subschemas := subschemasOf(root)
	tags := map[*jsonschema.Schema][]unionTag{}
	for _, s := range subschemas {
		for _, branch := range slices.Concat(s.OneOf, s.AnyOf) {
			tags[branch] = tagsOf(branch, map[*jsonschema.Schema]bool{})
		}
	}
	for _, s := range subschemas {
		m.byLocation[s.Location] = s
		s.Format = m.meter(s.Format, tags[s])
	}
	return m
}

// meter returns a format that counts a step, and then checks the tags and the original format.
func (m *meteredValidator) meter(original *jsonschema.Format, tags []unionTag) *jsonschema.Format {
	format := &jsonschema.Format{Validate: func(value any) error {
		if !m.spend(value) {
			return errWorkLimit
		}
		object, _ := value.(map[string]any)
		for _, tag := range tags {
			if v, present := object[tag.property]; present && !tag.allows(v) {
				return &tagError{tag.property}
			}
		}
		if original == nil {
			return nil
		}
		return original.Validate(value)
	}}
	if original != nil {
		format.Name = original.Name
	}
	return format
}

// findSubschemas uses reflection because the targets of $dynamicRef are in an unexported field.
func findSubschemas(v reflect.Value, found map[*jsonschema.Schema]bool) {
	switch kind := v.Kind(); {
	case kind == reflect.Interface:
		findSubschemas(v.Elem(), found)
	case kind == reflect.Slice, kind == reflect.Map:
		for _, element := range v.Seq2() {
			findSubschemas(element, found)
		}
	case kind != reflect.Pointer || v.IsNil():
	case v.Type() == reflect.TypeFor[*jsonschema.DynamicRef]():
		findSubschemas(v.Elem().FieldByName("Ref"), found)
	case v.Type() == reflect.TypeFor[*jsonschema.Schema]():
		if s := (*jsonschema.Schema)(v.UnsafePointer()); !found[s] {
			found[s] = true
			for _, field := range reflect.ValueOf(s).Elem().Fields() {
				findSubschemas(field, found)
			}
		}
	}
}

// unionTag is a property for which a branch of a union allows only certain values. Checking it
// first spares the library the nested values of a branch that cannot match.
type unionTag struct {
	property string
	texts    []string
	values   *jsonschema.Schema // only const and enum
}

func (t unionTag) allows(value any) bool {
	if text, ok := value.(string); ok {
		return slices.Contains(t.texts, text)
	}
	return t.values.Validate(value) == nil
}

// tagsOf includes the tags of the schemas that s requires through $ref and allOf.
func tagsOf(s *jsonschema.Schema, seen map[*jsonschema.Schema]bool) (tags []unionTag) {
	if s == nil || seen[s] {
		return nil
	}
	seen[s] = true
	if tags = tagsOf(s.Ref, seen); s.Ref != nil && s.DraftVersion < 2019 { // those drafts ignore the siblings of $ref
		return tags
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		p := dereference(s.Properties[name])
		if p.Const == nil && p.Enum == nil {
			continue
		}
		tag := unionTag{property: name, values: &jsonschema.Schema{Const: p.Const, Enum: p.Enum}}
		for _, value := range allowedValues(p) {
			if text, ok := value.(string); ok {
				tag.texts = append(tag.texts, text)
			}
		}
		tags = append(tags, tag)
	}
	for _, part := range s.AllOf {
		tags = append(tags, tagsOf(part, seen)...)
	}
	return tags
}

// tagError reports that a value belongs to another branch of a union.
type tagError struct{ property string }

func (e *tagError) Error() string { return e.property + " selects another branch" }

// libraryRun is the use of the library for one payload. Most payloads need none, so it borrows a
// validator only on first use.
type libraryRun struct {
	work
	codec     *jsonCodec
	validator *meteredValidator
}

// validate compares a value with the validator's copy of s. The result is meaningless if exceeded is true.
func (r *libraryRun) validate(s *jsonschema.Schema, value any) error {
	if r.validator == nil {
		select {
		case r.validator = <-r.codec.idle:
		default:
			r.validator = r.codec.newValidator()
		}
	}
	r.validator.work = r.work
	err := r.validator.byLocation[s.Location].Validate(value)
	r.work = r.validator.work
	return err
}

func (r *libraryRun) release() {
	if r.validator == nil {
		return
	}
	select {
	case r.codec.idle <- r.validator:
	default:
	}
}
