package pollquery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// translateOrder maps the leading columns of ORDER BY that are ascending and do not change. It
// reports the other terms: those after an unusable one only break its ties.
func (tr *translation) translateOrder() {
	g := tr.guess
	var columns, terms, unsupported []string
	for _, term := range tr.order {
		terms = append(terms, term.String())
	}
	clause := "order by " + strings.Join(terms, ", ")
	for _, term := range tr.translateClaimOrder(clause) {
		switch column := tr.table.column(term.before("asc", "desc", "nulls")); {
		case column != nil && len(columns) == 0 && column.Name != g.ID && (column.Name == g.Key || column.Name == g.AggregateID || column.Name == g.AggregateType):
			// It is equal for all events of a key.
		case slices.Contains(columns, g.ID): // later terms cannot matter
		case column == nil || term.index("desc") >= 0 || !tr.canOrder(column):
			unsupported = append(unsupported, term.String())
		case len(unsupported) == 0:
			columns = appendNew(columns, column.Name)
		}
	}
	if last := len(columns) - 1; last > 0 && columns[last] == g.ID {
		columns = columns[:last]
	}
	if len(columns) > 0 {
		tr.facts.Table.Order, tr.facts.Why["order"] = columns, fromQuery+clause
	}
	if len(unsupported) > 0 {
		tr.report("query-order", "the relay cannot sort by "+strings.Join(unsupported, ", ")+", so it ignores the rest of the clause, and sends a backlog in a different order than the publisher", clause,
			"verify that no consumer depends on it; order takes only ascending columns that do not change and are not priorities")
	}
}

// canOrder reports whether a column can order the events of a key. A priority would reorder them.
func (tr *translation) canOrder(c *rowstore.Column) bool {
	g, name := tr.guess, strings.ToLower(c.Name)
	written := slices.Concat(tr.assigned, []string{g.Attempts, g.NextAttempt, g.ClaimedAt, g.PublishedAt, g.Error, g.Version, statusColumn(g), statusColumn(tr.facts.Table)})
	changes := c.Touched || slices.Contains(written, c.Name) || isUpdateTime(name)
	return !changes && !strings.Contains(name, "prio") && slices.ContainsFunc([]string{"number", "time", "text", "uuid", "bytes"}, c.Is)
}

// translateClaimOrder maps the leading columns of a scheduler's ORDER BY to claim_order, and returns
// the remaining terms. The key order would not do, because it only breaks the ties of due times.
func (tr *translation) translateClaimOrder(clause string) []tokens {
	if !tr.tasks {
		return tr.order
	}
	var terms []string
	end := 1 // later columns that order can take remain for it
	for i, term := range tr.order {
		name := term.before("asc", "desc", "nulls")
		column := tr.table.column(name)
		if column == nil {
			break
		}
		terms = append(terms, strings.TrimSpace(column.Name+" "+strings.ToLower(strings.TrimSpace(term[len(name):].String()))))
		if term.has("desc") || !tr.canOrder(column) {
			end = i + 1
		}
	}
	if len(terms) == 0 {
		return tr.order
	}
	// Without claim_order, a worker sorts by the time at which a task is due or was last attempted.
	due := cmp.Or(tr.guess.NextAttempt, tr.guess.ClaimedAt)
	if end > 1 || !slices.Contains([]string{due, due + " asc", due + " nulls first", due + " asc nulls first"}, terms[0]) {
		tr.facts.Table.ClaimOrder, tr.facts.Why["claim_order"] = terms[:end], fromQuery+clause
	}
	return tr.order[end:]
}
