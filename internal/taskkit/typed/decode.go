package typed

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// ErrRenamed means that a payload seems to be from a release in which a field has another name.
// Another instance may be able to decode it, so the attempt should be retried.
var ErrRenamed = errors.New("a field may have been renamed")

// Decoder decodes JSON payloads as a T.
//
// It ignores unknown fields and leaves missing ones zero, so that a release can add or remove a field.
// A payload that has both an unknown field and a missing primitive one is refused, because a renamed
// field looks like that, and the handler could not tell its zero from a real value.
type Decoder[T any] struct {
	shape *shape // nil if the payload is not compared with T
}

// NewDecoder returns a Decoder. With allowMissing, it never returns ErrRenamed.
func NewDecoder[T any](allowMissing bool) Decoder[T] {
	if allowMissing {
		return Decoder[T]{}
	}
	return Decoder[T]{shapes{}.of(reflect.TypeFor[T]())}
}

// Decode returns the value of a payload. Only a pointer or an empty struct accepts an empty payload,
// so that no handler mistakes a missing value for the zero value.
func (d Decoder[T]) Decode(payload []byte) (value T, err error) {
	t := reflect.TypeFor[T]()
	if len(payload) == 0 {
		if t.Kind() != reflect.Pointer && t.Size() > 0 {
			err = fmt.Errorf("cannot decode the payload as %v: it is empty; to allow that, define the type with struct{} or a pointer", t)
		}
		return value, err
	}
	if d.shape != nil {
		if exact, ok := decodeKnown[T](payload); ok {
			return exact, nil
		}
		if err = d.shape.findRenamed(payload); err != nil {
			return value, fmt.Errorf("the payload does not match %v: %w", t, err)
		}
	}
	if err = json.Unmarshal(payload, &value); err != nil {
		return value, fmt.Errorf("cannot decode the payload as %v: %w", t, err)
	}
	return value, nil
}

// decodeKnown decodes a valid payload without unknown fields, which is the usual case, in one pass.
func decodeKnown[T any](payload []byte) (value T, ok bool) {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.DisallowUnknownFields()
	ok = decoder.Decode(&value) == nil && len(bytes.Trim(payload[decoder.InputOffset():], " \t\r\n")) == 0
	return value, ok
}
