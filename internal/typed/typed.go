// Package typed decodes the payloads of typed tasks and events, and merges structs of options.
package typed

import (
	"encoding/json"
	"fmt"
	"reflect"
)

// Decode returns a JSON payload as a T, and ignores unknown fields. Only a pointer or an empty struct
// accepts an empty payload, so that no handler mistakes a missing value for the zero value.
func Decode[T any](payload []byte) (value T, err error) {
	switch t := reflect.TypeFor[T](); {
	case len(payload) > 0:
		if err := json.Unmarshal(payload, &value); err != nil {
			return value, fmt.Errorf("cannot decode the payload as %v: %w", t, err)
		}
	case t.Kind() != reflect.Pointer && t.Size() > 0:
		return value, fmt.Errorf("cannot decode the payload as %v: it is empty; to allow that, define the type with struct{} or a pointer", t)
	}
	return value, nil
}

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
