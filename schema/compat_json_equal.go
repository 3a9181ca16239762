package schema

import (
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonEquality compares schemas without their annotations. It holds the pairs
// visited so far, and serves one comparison.
type jsonEquality map[schemaPair]bool

func (seen jsonEquality) schemas(a, b *jsonschema.Schema) bool {
	a, b = dereference(a), dereference(b)
	if seen[schemaPair{a, b}] {
		return true
	}
	seen[schemaPair{a, b}] = true
	return slices.EqualFunc(keywords(a), keywords(b), func(x, y string) bool { return x == y && seen.keyword(a, b, x) })
}

func (seen jsonEquality) keyword(a, b *jsonschema.Schema, name string) bool {
	return seen.values(reflect.ValueOf(a).Elem().FieldByName(name), reflect.ValueOf(b).Elem().FieldByName(name))
}

func (seen jsonEquality) values(a, b reflect.Value) bool {
	if a.IsZero() || b.IsZero() {
		return a.IsZero() == b.IsZero()
	}
	other := b.Interface()
	switch x := a.Interface().(type) {
	case *jsonschema.Schema:
		y, ok := other.(*jsonschema.Schema)
		return ok && seen.schemas(x, y)
	case []*jsonschema.Schema:
		y, ok := other.([]*jsonschema.Schema)
		return ok && slices.EqualFunc(x, y, seen.schemas)
	case *jsonschema.Format:
		y, ok := other.(*jsonschema.Format)
		return ok && x.Name == y.Name
	case *big.Rat, jsonschema.Regexp:
		return fmt.Sprint(x) == fmt.Sprint(other)
	}
	if a.Kind() == reflect.Map {
		return maps.EqualFunc(byKeyText(a), byKeyText(b), seen.values)
	}
	return reflect.DeepEqual(a.Interface(), other)
}

// byKeyText makes maps comparable whose keys are compiled patterns.
func byKeyText(m reflect.Value) map[string]reflect.Value {
	values := map[string]reflect.Value{}
	for key, value := range m.Seq2() {
		values[fmt.Sprint(key)] = value
	}
	return values
}
