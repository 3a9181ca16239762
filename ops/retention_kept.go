package ops

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// keptEvents counts the expired events that a pass has kept, by reason.
type keptEvents map[string]int64

// add counts the events of a page that the store keeps, and those that operations hold.
func (k keptEvents) add(byStore map[string]int64, held int64) {
	for reason, n := range byStore {
		k[reason] += n
	}
	if held > 0 {
		k["held for an unfinished bulk operation"] += held
	}
}

// String returns the value of Run.Kept.
func (k keptEvents) String() string {
	var parts []string
	for _, reason := range slices.Sorted(maps.Keys(k)) {
		parts = append(parts, fmt.Sprintf("%d %s", k[reason], reason))
	}
	return strings.Join(parts, "; ")
}
