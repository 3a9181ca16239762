// Package typed decodes the payloads of typed tasks and events, and merges structs of options.
package typed

import "reflect"

// Merge returns a struct with the fields of options that are not zero, and the others from base. A map has the
// entries of both, and those of options take precedence. Merge changes neither map.
// The unexported fields of base must be zero.
func Merge[T any](base, options T) T {
	to, from := reflect.ValueOf(&options).Elem(), reflect.ValueOf(base)
	for i := range to.NumField() {
		switch field, earlier := to.Field(i), from.Field(i); {
		case earlier.IsZero():
		case field.IsZero():
			field.Set(earlier)
		case field.Kind() == reflect.Map:
			field.Set(union(earlier, field))
		}
	}
	return options
}

// union returns a new map with the entries of two maps. Those of the second take precedence.
func union(first, second reflect.Value) reflect.Value {
	merged := reflect.MakeMap(first.Type())
	for _, m := range []reflect.Value{first, second} {
		for key, value := range m.Seq2() {
			merged.SetMapIndex(key, value)
		}
	}
	return merged
}
