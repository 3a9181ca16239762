package debezium

import "slices"

// kind is a type of Kafka Connect's data model, under its name in JSON schemas.
type kind string

const (
	kindNull    kind = ""
	kindString  kind = "string"
	kindBytes   kind = "bytes"
	kindBoolean kind = "boolean"
	kindInt8    kind = "int8"
	kindInt16   kind = "int16"
	kindInt32   kind = "int32"
	kindInt64   kind = "int64"
	kindDouble  kind = "double"
	kindArray   kind = "array"
	kindStruct  kind = "struct"
)

// value is a datum. The zero value is null.
type value struct {
	kind    kind
	text    string // the content of a string or bytes; another scalar as Java prints it
	items   []value
	members *ordered[value]
}

// schema describes a value. It decides which members of a structure are written, and in which order.
type schema struct {
	kind          kind
	optional      bool
	name, version string
	labels        string // of an enum
	fallback      value
	items         *schema
	guessed       bool // inferred from a null or an empty array
	fields        ordered[*schema]
}

// ordered is a map that keeps the order in which its names were first set.
type ordered[T any] struct {
	names  []string
	values []T
	index  map[string]int // nil while a linear search is faster
}

const maxUnindexed = 16

func (o *ordered[T]) find(name string) (int, bool) {
	if o.index != nil {
		i, ok := o.index[name]
		return i, ok
	}
	i := slices.Index(o.names, name)
	return i, i >= 0
}

func (o *ordered[T]) get(name string) (v T) {
	if i, ok := o.find(name); ok {
		return o.values[i]
	}
	return v
}

func (o *ordered[T]) set(name string, v T) {
	if i, ok := o.find(name); ok {
		o.values[i] = v
		return
	}
	o.names, o.values = append(o.names, name), append(o.values, v)
	if len(o.names) <= maxUnindexed {
		return
	}
	if o.index == nil {
		o.index = map[string]int{}
	}
	for i := len(o.index); i < len(o.names); i++ {
		o.index[o.names[i]] = i
	}
}
