package pollquery

import (
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/internal/adopt"
)

// maxAttempts is the limit of a worker's max_attempts.
const maxAttempts = 1_000_000

// translateLimit maps a scheduler's "attempts < 3", also with "or attempts is null", to max_attempts.
// For messages, it remains a condition, because a relay can count attempts in its own table.
func (tr *translation) translateLimit(condition tokens) bool {
	operands := slices.DeleteFunc(condition.disjuncts(), func(operand tokens) bool {
		test, ok := tr.table.valueTest(operand)
		return ok && test.isNull() && adopt.IsCounter(*test.column)
	})
	if !tr.tasks || len(operands) != 1 {
		return false
	}
	comparison := operands[0].unwrap()
	i := comparison.index("<", "<=", ">", ">=")
	if i < 0 {
		return false
	}
	counter, bound := comparison[:i], comparison[i+1:]
	if comparison[i].is(">", ">=") {
		counter, bound = bound, counter
	}
	column := tr.table.column(counter)
	if column == nil {
		column, _ = tr.table.coalesced(counter)
	}
	values, ok := literals([]tokens{bound})
	if !ok || column == nil || !adopt.IsCounter(*column) {
		return false
	}
	limit, err := strconv.Atoi(values[0])
	if comparison[i].is("<=", ">=") {
		limit++
	}
	if err != nil || limit < 1 || limit > maxAttempts || tr.facts.MaxAttempts != 0 && tr.facts.MaxAttempts != limit {
		return false
	}
	tr.facts.MaxAttempts, tr.facts.Counter = limit, column.Name
	return true
}
