package adopt

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// findTextPriority reports a priority whose names do not sort by urgency.
func (rv *review) findTextPriority() {
	for _, name := range claimColumns(rv.mapping) {
		if c := rv.table.Column(name); isText(c) && len(c.Words) == 0 && rv.table.AllMatch(c, labelValue) {
			rv.add("text-priority", "claim_order sorts column "+name+" alphabetically, which may not be the order of its priorities", name+": "+summarize(rv.table.Rows, c),
				"if the order differs, add a generated integer column that ranks the values, and use it in claim_order")
		}
	}
}

// claimTerm matches the direction of a term of claim_order.
var claimTerm = regexp.MustCompile(`(?i)(?:\s+(?:asc|desc))?(?:\s+nulls\s+(?:first|last))?\s*$`)

// claimColumns returns the columns of claim_order.
func claimColumns(t *rowstore.Table) (names []string) {
	for _, term := range t.ClaimOrder {
		names = append(names, claimTerm.ReplaceAllString(term, ""))
	}
	return names
}

// assumedClaimOrder states the order of a backlog, which no row of a table shows.
func (in *inference) assumedClaimOrder() Assumption {
	t := in.mapping
	ties, value := slices.Concat(t.Order, []string{t.ID}), cmp.Or(settingOf("claim_order").format(t), None)
	text := "tasks without an attempt run first, in the order of " + strings.Join(ties, ", ") + ", and retries run after them"
	if first := cmp.Or(strings.Join(t.ClaimOrder, ", "), t.NextAttempt); first != "" {
		text = "due tasks run in the order of " + first + ", and then of " + strings.Join(ties, ", ")
	}
	a := in.draft.assume("claim_order", text, value)
	for _, name := range []string{t.NextAttempt, t.AvailableAt, ties[0]} {
		if name != "" && !slices.Contains(claimColumns(t), name) {
			a.Choices = append(a.Choices, Choice{Answer: flowList(append(slices.Clip(t.ClaimOrder), name)...)})
		}
	}
	return a
}
