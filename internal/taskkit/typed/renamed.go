package typed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// findRenamed returns ErrRenamed if a payload has an unknown field and lacks a primitive one. The two
// can be in different objects, because a field can also move.
func (s *shape) findRenamed(payload []byte) error {
	var document any
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber()
	d := difference{unknown: map[string]bool{}, missing: map[string]bool{}}
	if decoder.Decode(&document) == nil { // the caller reports invalid JSON
		d.compare(s, document, "")
	}
	if len(d.unknown) == 0 || len(d.missing) == 0 {
		return nil
	}
	return fmt.Errorf("%w: it has the unknown %s, and lacks %s; keep the old JSON name, or define a new type; "+
		"if zero is correct, add omitempty or use AllowMissingFields", ErrRenamed, list(d.unknown), list(d.missing))
}

// difference collects the paths of the fields in which a payload differs from a type. A path has no
// indexes or map keys, which can be personal data.
type difference struct{ unknown, missing map[string]bool }

func (d difference) compare(s *shape, value any, path string) {
	if s == nil {
		return
	}
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			d.compare(s.element, item, path)
		}
	case map[string]any:
		if s.element == nil {
			d.compareStruct(s, value, path)
			return
		}
		for _, item := range value {
			d.compare(s.element, item, path)
		}
	}
}

func (d difference) compareStruct(s *shape, object map[string]any, path string) {
	present, allocated := make([]bool, len(s.fields)), []string{""}
	for key, value := range object {
		i := s.find(key)
		if i < 0 {
			d.unknown[path+key] = true
			continue
		}
		f := s.fields[i]
		if present[i] = true; f.embedded != "" {
			allocated = append(allocated, f.embedded)
		}
		if f.shape != nil {
			d.compare(f.shape, value, path+f.name+".")
		}
	}
	for i, f := range s.fields {
		switch {
		case present[i], f.optional, !slices.Contains(allocated, f.embedded):
		case f.isPrimitive():
			d.missing[path+f.name] = true
		case f.typ.Kind() == reflect.Struct && f.shape != nil: // its fields would be zero too
			d.compareStruct(f.shape, nil, path+f.name+".")
		}
	}
}

// list names the first few fields of a set.
func list(paths map[string]bool) string {
	const most = 5
	var quoted []string
	for _, path := range slices.Sorted(maps.Keys(paths))[:min(len(paths), most)] {
		quoted = append(quoted, fmt.Sprintf("%.60q", path))
	}
	if len(paths) > most {
		quoted = append(quoted, "...")
	}
	if len(paths) == 1 {
		return "field " + quoted[0]
	}
	return "fields " + strings.Join(quoted, ", ")
}
