package migrate

import (
	"fmt"
	"slices"
	"strings"
)

// ParseSets parses a comma-separated list of sets, such as "stream,tasks". The name "all" stands
// for Stream, Tasks, Inbox and Ops. Each set is returned once, in the order in which to apply them.
func ParseSets(list string) ([]Set, error) {
	var named []Set
	for name := range strings.SplitSeq(list, ",") {
		switch set := Set(strings.TrimSpace(name)); {
		case set == "all":
			named = append(named, Stream, Tasks, Inbox, Ops)
		case sets[set] != nil:
			named = append(named, set)
		default:
			return nil, fmt.Errorf("unknown migration set %q: expected stream, positions, rows, tasks, inbox, ops, capture or all", name)
		}
	}
	return slices.DeleteFunc(setsInOrder(), func(s Set) bool { return !slices.Contains(named, s) }), nil
}

func setsInOrder() []Set { return []Set{Stream, Positions, Rows, Tasks, Inbox, Ops, Capture} }
