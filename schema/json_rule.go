package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// scannedKeywords are the keywords that a jsonScanner checks itself.
var scannedKeywords = strings.Fields(`Bool Types Enum Const Format Required Properties AdditionalProperties MinItems MaxItems
	Items Items2020 MinLength MaxLength Pattern Minimum Maximum ExclusiveMinimum ExclusiveMaximum`)

// jsonRule is a subschema in the form that a jsonScanner uses. A nil rule accepts any value.
type jsonRule struct {
	schema *jsonschema.Schema
	// delegated leaves the value to the library.
	delegated bool
	types     typeSet
	// alternatives are the branches of an anyOf that differ in type.
	alternatives []*jsonRule

	properties        map[string]propertyRule
	required          uint64 // one bit for each required property
	additional, items *jsonRule

	checksText bool
	allowed    map[string]bool
	// Numbers strictly between low and high are within all bounds.
	low, high float64
}

type propertyRule struct {
	rule *jsonRule
	bit  uint64
}

// ruleSet has the rules compiled so far, because schemas can be recursive.
type ruleSet map[*jsonschema.Schema]*jsonRule

func (set ruleSet) compile(s *jsonschema.Schema) *jsonRule {
	if s == nil {
		return nil
	}
	if s = dereference(s); set[s] != nil {
		return set[s]
	}
	r := &jsonRule{schema: s, types: typesOf(s)}
	set[s] = r
	if isTypeUnion(s) {
		for _, branch := range s.AnyOf {
			r.alternatives = append(r.alternatives, set.compile(branch))
		}
		return r
	}
	items, tuple := arrayItems(s)
	if r.delegated = tuple || len(s.Required) > 64 || s.Pattern != nil && allowedValues(s) != nil || len(keywords(s, scannedKeywords...)) > 0; r.delegated {
		return r
	}
	r.items, r.additional = set.compile(items), set.compile(additionalProperties(s))
	r.properties = map[string]propertyRule{}
	for i, name := range s.Required {
		r.properties[name] = propertyRule{r.additional, 1 << i}
		r.required |= 1 << i
	}
	for name, property := range s.Properties {
		r.properties[name] = propertyRule{set.compile(property), r.properties[name].bit}
	}
	r.compileScalars()
	return r
}

// isTypeUnion recognizes the usual form of a nullable field.
func isTypeUnion(s *jsonschema.Schema) bool {
	var seen typeSet
	for _, branch := range s.AnyOf {
		types := typesOf(dereference(branch))
		if types == typeAny || seen&types != 0 {
			return false
		}
		seen |= types
	}
	return slices.Equal(keywords(s), []string{"AnyOf"})
}

func (r *jsonRule) compileScalars() {
	s := r.schema
	if values := allowedValues(s); values != nil {
		r.types &= typeString
		r.allowed = map[string]bool{}
		for _, value := range values {
			text, isText := value.(string)
			r.allowed[text] = s.Validate(value) == nil
			r.delegated = r.delegated || !isText
		}
	}
	r.checksText = r.allowed != nil || s.MinLength != nil || s.MaxLength != nil || s.Pattern != nil || s.Format != nil
	r.low = max(floatOr(s.Minimum, math.Inf(-1)), floatOr(s.ExclusiveMinimum, math.Inf(-1)))
	r.high = min(floatOr(s.Maximum, math.Inf(1)), floatOr(s.ExclusiveMaximum, math.Inf(1)))
}

func floatOr(r *big.Rat, otherwise float64) float64 {
	if r == nil {
		return otherwise
	}
	f, _ := r.Float64()
	return f
}

func (r *jsonRule) allows(t typeSet) bool { return r == nil || r.types&t != 0 }

// acceptsText checks a string, given with its quotes.
func (r *jsonRule) acceptsText(quoted []byte, escaped bool, library *libraryRun) bool {
	s, text := r.schema, quoted[1:len(quoted)-1]
	if escaped {
		var decoded string
		if json.Unmarshal(quoted, &decoded) != nil {
			return false
		}
		text = []byte(decoded)
	}
	if r.allowed != nil {
		return r.allowed[string(text)]
	}
	pattern, _ := s.Pattern.(*jsonPattern)
	return inRange(utf8.RuneCount(text), s.MinLength, s.MaxLength) &&
		(s.Pattern == nil || pattern != nil && library.match(pattern, string(text))) &&
		(s.Format == nil || s.Format.Validate(string(text)) == nil)
}

// acceptsNumber delegates where rounding could affect the result.
func (r *jsonRule) acceptsNumber(text []byte, t typeSet) bool {
	if !r.allows(t) {
		return r.delegate(text) // 1.0 is an integer
	}
	s := r.schema
	if cmp.Or(s.Minimum, s.Maximum, s.ExclusiveMinimum, s.ExclusiveMaximum) == nil {
		return true
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return r.delegate(text)
	}
	exact := t == typeInteger && math.Abs(f) < 1<<53
	aboveLow := f > r.low || exact && f == r.low && s.ExclusiveMinimum == nil && s.Minimum.IsInt()
	belowHigh := f < r.high || exact && f == r.high && s.ExclusiveMaximum == nil && s.Maximum.IsInt()
	return aboveLow && belowHigh || r.delegate(text)
}

// delegate leaves a number to the library. It needs no work limit, because r has no union.
func (r *jsonRule) delegate(text []byte) bool {
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	return err == nil && r.schema.Validate(value) == nil
}

func inRange(n int, least, most *int) bool {
	return (least == nil || n >= *least) && (most == nil || n <= *most)
}
