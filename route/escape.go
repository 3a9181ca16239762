package route

import "slices"

// Escaped returns a Template that passes the value of each field through escape, after its filters.
func (t Template) Escaped(escape func(string) string) Template {
	t.parts = slices.Clone(t.parts)
	for i := range t.parts {
		t.parts[i].filters = append(slices.Clip(t.parts[i].filters), escape)
	}
	return t
}
