package pollquery

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Placeholder is a parameter in the query's condition. Parameters in other clauses do not matter.
type Placeholder struct {
	// Name is as written, such as $1 or ?.
	Name string
	// Condition is the comparison that contains it.
	Condition string
	// Column is the first column of that comparison, or "".
	Column string
}

func (t token) isPlaceholder() bool { return t.kind == placeholder }

// Placeholders returns the parameters that have no value yet, in order.
func (q *Query) Placeholders() (list []Placeholder) {
	for _, condition := range q.conditions {
		for _, comparison := range condition.comparisons() {
			p := Placeholder{Condition: comparison.String()}
			if i := slices.IndexFunc(comparison, func(t token) bool { return q.table.column(tokens{t}) != nil }); i >= 0 {
				p.Column = comparison[i].value
			}
			for _, t := range comparison {
				if p.Name = t.source; t.isPlaceholder() {
					list = append(list, p)
				}
			}
		}
	}
	return list
}

// Bind replaces the first placeholder with a SQL value. If the placeholder has a name or a number,
// Bind replaces all of its occurrences.
func (q *Query) Bind(value string) error {
	replacement, err := tokenize(value, q.table.Dialect)
	switch {
	case err != nil || replacement.checkSize() != nil || len(replacement) == 0 || !replacement.isBalanced() || replacement.has(";") || slices.ContainsFunc(replacement, token.isPlaceholder):
		return errors.New("expected a SQL value, such as 'PENDING', 5 or current_timestamp")
	case len(replacement) == 1 && replacement[0].kind == word && !replacement[0].is("true", "false", "null") && !isNow(replacement):
		return fmt.Errorf("text needs single quotes: '%s'", replacement[0].source)
	}
	if err := q.checkCondition(replacement); err != nil {
		return err
	}
	name := ""
	for i, condition := range q.conditions {
		var bound tokens
		for _, t := range condition {
			if !t.isPlaceholder() || name != "" && (t.source != name || slices.Contains([]string{"?", "%s", "..."}, name)) {
				bound = append(bound, t)
				continue
			}
			name, replacement[0].spaced = t.source, t.spaced || bound.at(len(bound)-1).kind == word
			bound = append(bound, replacement...)
		}
		q.conditions[i] = bound
	}
	return nil
}

// RequireValues returns an error if the condition has a placeholder.
func (q *Query) RequireValues() error {
	var conditions []string
	for _, p := range q.Placeholders() {
		conditions = append(conditions, p.Condition)
	}
	if len(conditions) == 0 {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("the query has placeholders whose values are unknown: %s", strings.Join(slices.Compact(conditions), "; ")),
		"replace each with the value that the publisher passes, such as 'PENDING'; write a time relative to current_timestamp; placeholders in LIMIT and SET can stay")
}
