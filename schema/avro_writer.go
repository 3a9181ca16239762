package schema

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// avroStepsFactor raises the work limit, because omitted fields take steps for their defaults.
const avroStepsFactor = 10

// avroWriter converts decoded JSON to Avro. The library's own conversion drops
// unknown fields silently, and its errors do not always name the field.
type avroWriter struct {
	out   []byte
	steps budget
}

func (w *avroWriter) write(t *avroType, value any) *InvalidError {
	if !w.steps.spend(value) {
		return workLimitError()
	}
	object, isObject := value.(map[string]any)
	array, isArray := value.([]any)
	switch {
	case t.Type == "union":
		return w.union(t, value)
	case isObject && (t.Type == "record" || t.Type == "error"):
		return w.record(t, object)
	case isObject && t.Type == "map":
		return w.entries(t.children[0], object)
	case isArray && t.Type == "array":
		return w.array(t.children[0], array)
	}
	if native, ok := avroScalar(t, value); ok {
		if out, err := t.scalar.AppendEncode(w.out, native); err == nil {
			w.out = out
			return nil
		}
	}
	return invalidf("is not a valid %s", cmp.Or(t.LogicalType, t.tag))
}

func (w *avroWriter) long(n int) { w.out = binary.AppendVarint(w.out, int64(n)) }

func (w *avroWriter) record(t *avroType, object map[string]any) *InvalidError {
	known := 0
	for i := range t.Fields {
		field := &t.Fields[i]
		value, present := object[field.Name]
		switch {
		case present:
			known++
		case field.HasDefault:
			value = field.Default
		default:
			return invalidf("is required").within(field.Name)
		}
		if invalid := w.write(t.children[i], value); invalid != nil {
			return invalid.within(field.Name)
		}
	}
	if known == len(object) {
		return nil
	}
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(object)), func(name string) bool {
		return slices.ContainsFunc(t.Fields, func(f avro.SchemaField) bool { return f.Name == name })
	})
	return invalidf("is not in the schema").within(unknown[0])
}

func (w *avroWriter) array(items *avroType, array []any) *InvalidError {
	if len(array) > 0 {
		w.long(len(array))
	}
	for i, item := range array {
		if invalid := w.write(items, item); invalid != nil {
			return invalid.within(strconv.Itoa(i))
		}
	}
	w.long(0)
	return nil
}

func (w *avroWriter) entries(values *avroType, object map[string]any) *InvalidError {
	if len(object) > 0 {
		w.long(len(object))
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		w.long(len(key))
		w.out = append(w.out, key...)
		if invalid := w.write(values, object[key]); invalid != nil {
			return invalid.within(key)
		}
	}
	w.long(0)
	return nil
}

// union uses the branch that {"TYPE": value} names, or else the first branch that fits.
func (w *avroWriter) union(t *avroType, value any) *InvalidError {
	var causes []*InvalidError
	start := len(w.out)
	fits := func(i int, value any) bool {
		w.out = w.out[:start]
		w.long(i)
		invalid := w.write(t.children[i], value)
		if invalid != nil && t.children[i].Type != "null" {
			causes = append(causes, invalid)
		}
		return invalid == nil
	}
	object, _ := value.(map[string]any)
	for i, branch := range t.children {
		if inner, tagged := object[branch.tag]; tagged && len(object) == 1 && fits(i, inner) {
			return nil
		}
	}
	for i := range t.children {
		if fits(i, value) {
			return nil
		}
	}
	return deepest(append(causes, invalidf("matches no branch of the union")))
}

// avroScalar returns the Go value that the library encodes. Values of other Go
// types than those of decoded JSON are defaults from the schema.
func avroScalar(t *avroType, value any) (native any, ok bool) {
	switch v := value.(type) {
	case nil:
		return nil, t.Type == "null"
	case bool:
		return v, t.Type == "boolean"
	case json.Number:
		if t.isDecimal() {
			return new(big.Rat).SetString(v.String())
		}
		return v, slices.Contains([]string{"int", "long", "float", "double"}, t.Type)
	case string:
		return avroText(t, v)
	case map[string]any, []any:
		return nil, false
	}
	return value, t.scalar != nil && t.Type != "null"
}

func (t *avroType) isBinary() bool  { return t.Type == "bytes" || t.Type == "fixed" }
func (t *avroType) isDecimal() bool { return t.isBinary() && t.LogicalType == "decimal" }

var decimalText = regexp.MustCompile(`^-?\d{1,500}(\.\d{1,500})?$`)

func avroText(t *avroType, text string) (native any, ok bool) {
	switch {
	case t.Type == "string", t.Type == "enum", t.Type == "fixed" && t.LogicalType == "uuid":
		return text, true
	case t.Type == "int" && t.LogicalType == "date":
		date, err := time.Parse(time.DateOnly, text)
		return date, err == nil
	case t.Type == "long" && strings.HasPrefix(t.LogicalType, "timestamp-"):
		instant, err := time.Parse(time.RFC3339, text)
		return instant, err == nil
	case t.isDecimal() && decimalText.MatchString(text):
		return new(big.Rat).SetString(text)
	case t.isDecimal(), !t.isBinary():
		return nil, false
	}
	data := make([]byte, 0, len(text))
	for _, c := range text { // Avro's JSON encoding has one code point for each byte
		if c > 0xff {
			return nil, false
		}
		data = append(data, byte(c))
	}
	return data, true
}
