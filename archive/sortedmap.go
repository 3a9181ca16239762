package archive

import (
	"maps"
	"slices"
)

// sortedMap lists the entries of a map in key order. Consecutive events usually have
// the same keys, so it sorts only when they change.
type sortedMap[V any] struct {
	keys   []string
	values []V
}

func (s *sortedMap[V]) load(m map[string]V) {
	if len(m) == len(s.keys) && s.loadValues(m) {
		return
	}
	s.keys = slices.AppendSeq(s.keys[:0], maps.Keys(m))
	slices.Sort(s.keys)
	s.loadValues(m)
}

// loadValues reports whether m has all the keys.
func (s *sortedMap[V]) loadValues(m map[string]V) bool {
	s.values = s.values[:0]
	for _, key := range s.keys {
		value, ok := m[key]
		if !ok {
			return false
		}
		s.values = append(s.values, value)
	}
	return true
}
