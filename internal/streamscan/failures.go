package streamscan

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// Failures merges counts whose messages differ only in their numbers.
type Failures map[cause]store.FailureCount

type cause struct{ destination, eventType, class, message string }

// Add adds a count to its group.
func (f Failures) Add(c store.FailureCount) {
	key := cause{c.Destination, c.Type, c.Class, maskNumbers(c.Message)}
	group, ok := f[key]
	if !ok {
		f[key] = c
		return
	}
	group.Count.N += c.Count.N
	if c.First.Before(group.First) {
		group.First = c.First
	}
	if c.Last.After(group.Last) {
		group.Last = c.Last
	}
	f[key] = group
}

// Largest returns the largest groups first. A limit of 0 or less returns all.
func (f Failures) Largest(limit int) []store.FailureCount {
	groups := slices.SortedFunc(maps.Values(f), func(a, b store.FailureCount) int {
		return cmp.Or(cmp.Compare(b.Count.N, a.Count.N), cmp.Compare(a.Destination, b.Destination), cmp.Compare(a.Row, b.Row))
	})
	if limit > 0 && limit < len(groups) {
		return groups[:limit]
	}
	return groups
}

// maskNumbers replaces each run of digits with one zero.
func maskNumbers(message string) string {
	inNumber := false
	return strings.Map(func(r rune) rune {
		continued := inNumber
		switch inNumber = '0' <= r && r <= '9'; {
		case !inNumber:
			return r
		case continued:
			return -1
		}
		return '0'
	}, message)
}
