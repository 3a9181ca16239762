package inspect

import (
	"cmp"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// writeQueues lists the largest types of waiting tasks, each followed by its largest groups.
func writeQueues(w io.Writer, destinations []ops.DestinationStatus) {
	rows := [][]string{{"QUEUED FOR", "TASKS", "LIMIT", "LAST ONE STARTS"}}
	add := func(name string, q ops.Queue) {
		rows = append(rows, []string{name, output.Count(q.Tasks), output.Line(cmp.Or(q.Limit, "-"), 80), output.Line(q.Outlook(), 100)})
	}
	addOthers := func(name string, n store.Count) {
		if n.N > 0 {
			rows = append(rows, []string{name, output.Count(n), "-", "-"})
		}
	}
	for _, d := range destinations {
		for _, t := range d.QueuedTypes {
			add(named("type ", t.Type, "any type"), t.Queue)
			for _, g := range t.Groups {
				add("  "+named("group ", g.Group, "no group"), g)
			}
			addOthers("  other groups", t.OtherGroups)
		}
		addOthers("other types", d.OtherTypes)
	}
	if len(rows) > 1 {
		fmt.Fprintln(w)
		output.Table(w, rows...)
	}
}

func named(kind, name, unnamed string) string {
	if name == "" {
		return unnamed
	}
	return kind + output.Line(name, 80)
}
