package ops

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// namedTypes is the most types that a sentence names. Lists keep one more, which shows that there are others.
const namedTypes = 3

// firstTypes merges lists of types, and keeps the first in alphabetical order.
func firstTypes(lists ...[]string) []string {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
	all = slices.DeleteFunc(all, func(name string) bool { return name == "" })
	return all[:min(len(all), namedTypes+1)]
}

// TypesText names the group's types, as in "Charge, Mail, Sync and others". It is empty if the rows have none.
func (g *FailureGroup) TypesText() string { return typesText(g.Types) }

func typesText(types []string) string {
	if types = firstTypes(types); len(types) > namedTypes {
		return strings.Join(types[:namedTypes], ", ") + " and others"
	}
	return strings.Join(types, ", ")
}

// tasksText is rowsText for tasks whose types are known, as in "4 Charge tasks have" or "7 tasks (Charge, Mail) have".
func tasksText(n store.Count, types []string, singular, plural string) string {
	noun, verb := "tasks", plural
	if n.N == 1 && !n.Estimate {
		noun, verb = "task", singular
	}
	switch types = firstTypes(types); len(types) {
	case 0:
	case 1:
		noun = types[0] + " " + noun
	default:
		noun += " (" + typesText(types) + ")"
	}
	return countText(n) + " " + noun + " " + verb
}

// failedTypes returns the types of the FAILED tasks, or nil unless the report has counted all of them.
func (o Overview) failedTypes(failed store.Count) (types []string) {
	var counted int64
	for _, g := range o.Failures.Groups {
		counted += g.Count.N
		types = firstTypes(types, g.Types)
	}
	if counted < failed.N && len(types) <= namedTypes {
		return nil
	}
	return types
}
