package streamscan

import (
	"cmp"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// Failures merges counts whose messages differ only in their numbers.
type Failures map[cause]*store.FailureCount

type cause struct{ destination, eventType, class, message string }

// Add adds a count to its group.
func (f Failures) Add(c store.FailureCount) {
	key := cause{c.Destination, c.Type, c.Class, MaskNumbers(c.Message)}
	group, ok := f[key]
	if !ok {
		f[key] = new(c)
		return
	}
	group.Count.N += c.Count.N
	if c.First.Before(group.First) {
		group.First = c.First
	}
	if c.Last.After(group.Last) {
		group.Last = c.Last
	}
}

// Largest returns the largest groups first. A limit of 0 or less returns all.
func (f Failures) Largest(limit int) []store.FailureCount {
	var groups []store.FailureCount
	for _, group := range f {
		groups = append(groups, *group)
	}
	slices.SortFunc(groups, func(a, b store.FailureCount) int {
		return cmp.Or(cmp.Compare(b.Count.N, a.Count.N), cmp.Compare(a.Destination, b.Destination), cmp.Compare(a.Row, b.Row))
	})
	if limit > 0 && limit < len(groups) {
		return groups[:limit]
	}
	return groups
}

// MaskNumbers replaces each run of digits with one zero.
func MaskNumbers(text string) string {
	out := make([]byte, 0, 256) // on the stack
	for _, c := range []byte(text) {
		if c < '0' || c > '9' {
			out = append(out, c)
		} else if len(out) == 0 || out[len(out)-1] != '0' {
			out = append(out, '0')
		}
	}
	return string(out)
}
