package typed

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// shape describes the JSON objects that encoding/json reads into a type. A type that contains no
// struct, or that decodes itself, has a nil shape.
type shape struct {
	fields  []field // of a struct, in the order of their declaration
	element *shape  // of a slice, array or map
}

// field is a struct field as encoding/json sees it.
type field struct {
	name     string
	index    []int
	typ      reflect.Type
	tagged   bool
	optional bool
	// embedded identifies the embedded pointer that has the field, or is empty. If that pointer is nil,
	// none of its fields is encoded.
	embedded string
	shape    *shape
}

// shapes holds the shapes that are known so far, because a type can be recursive.
type shapes map[reflect.Type]*shape

func (known shapes) of(t reflect.Type) *shape {
	if s, ok := known[t]; ok {
		return s
	}
	if p := reflect.PointerTo(t); p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return nil
	}
	s := &shape{}
	known[t] = s
	switch kind := t.Kind(); {
	case kind == reflect.Struct:
		s.fields = visible(declared(t, field{}, nil))
		for i, f := range s.fields {
			s.fields[i].shape = known.of(f.typ)
		}
	case kind == reflect.Pointer:
		delete(known, t)
		if t.Name() != "" { // only a named pointer can point to itself
			known[t] = nil
		}
		s = known.of(t.Elem())
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		if s.element = known.of(t.Elem()); s.element == nil {
			s = nil
		}
	default:
		s = nil
	}
	known[t] = s
	return s
}

// declared lists the fields of a struct, including those of its embedded structs. outer has the structs that embed it.
func declared(t reflect.Type, parent field, outer []reflect.Type) (fields []field) {
	if slices.Contains(outer, t) {
		return nil
	}
	for member := range t.Fields() {
		tag, target := member.Tag.Get("json"), member.Type
		if target.Kind() == reflect.Pointer {
			target = target.Elem()
		}
		embeds := member.Anonymous && target.Kind() == reflect.Struct
		if tag == "-" || !member.IsExported() && !embeds {
			continue
		}
		options := strings.Split(tag, ",")
		name := options[0]
		if strings.ContainsFunc(name, invalidInName) {
			name = ""
		}
		f := field{name: cmp.Or(name, member.Name), index: slices.Concat(parent.index, member.Index), typ: member.Type, tagged: name != "", embedded: parent.embedded,
			optional: slices.Contains(options[1:], "omitempty") || slices.Contains(options[1:], "omitzero")}
		if !embeds || f.tagged {
			fields = append(fields, f)
			continue
		}
		if target != member.Type {
			f.embedded += "." + member.Name
		}
		fields = append(fields, declared(target, f, append(slices.Clip(outer), t))...)
	}
	return fields
}

// invalidInName reports whether a character makes encoding/json ignore the name in a tag.
func invalidInName(r rune) bool {
	if r < unicode.MaxASCII {
		return r < ' ' || strings.ContainsRune("\"'`\\", r)
	}
	return !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

// visible applies the rule of encoding/json to fields with the same name. The least nested one hides
// the others, a tagged one hides those of its own depth, and equal ones hide each other.
func visible(all []field) []field {
	return slices.DeleteFunc(slices.Clone(all), func(f field) bool {
		return slices.ContainsFunc(all, func(other field) bool {
			return other.name == f.name && !slices.Equal(other.index, f.index) &&
				(len(other.index) < len(f.index) || len(other.index) == len(f.index) && (other.tagged || !f.tagged))
		})
	})
}

// find returns the position of the field that receives a key, or -1. An exact match has precedence.
func (s *shape) find(key string) int {
	if i := slices.IndexFunc(s.fields, func(f field) bool { return f.name == key }); i >= 0 {
		return i
	}
	return slices.IndexFunc(s.fields, func(f field) bool { return strings.EqualFold(f.name, key) })
}

// isPrimitive reports whether the field is a boolean, a number or a string.
func (f field) isPrimitive() bool {
	kind := f.typ.Kind()
	return kind >= reflect.Bool && kind <= reflect.Float64 || kind == reflect.String
}
