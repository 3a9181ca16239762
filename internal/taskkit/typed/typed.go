// Package typed decodes the payloads of typed tasks and events, and merges structs of options.
package typed

import "reflect"

// Merge returns a struct with the fields of options that are not zero, and the others from base.
// The unexported fields of base must be zero.
func Merge[T any](base, options T) T {
	to, from := reflect.ValueOf(&options).Elem(), reflect.ValueOf(base)
	for i := range to.NumField() {
		if to.Field(i).IsZero() && !from.Field(i).IsZero() {
			to.Field(i).Set(from.Field(i))
		}
	}
	return options
}
