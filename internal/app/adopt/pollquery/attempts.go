package pollquery

import (
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/rowstore"
)

// maxAttempts is the limit of a worker's max_attempts.
const maxAttempts = 1_000_000

// translateLimit maps a scheduler's "attempts < 3", also with "or attempts is null", to the worker's
// max_attempts, and "attempts < max_attempts" to the row's own limit. For messages, it remains a
// condition, because a relay can count attempts in its own table.
func (tr *translation) translateLimit(condition tokens) bool {
	var nullable []*rowstore.Column
	operands := slices.DeleteFunc(condition.disjuncts(), func(operand tokens) bool {
		test, ok := tr.table.valueTest(operand)
		if ok = ok && test.isNull(); ok {
			nullable = append(nullable, test.column)
		}
		return ok
	})
	if !tr.tasks || len(operands) != 1 {
		return false
	}
	comparison := operands[0].unwrap()
	i := comparison.index("<", "<=", ">", ">=")
	if i < 0 {
		return false
	}
	left, bound := comparison[:i], comparison[i+1:]
	if comparison[i].is(">", ">=") {
		left, bound = bound, left
	}
	counter, _ := tr.table.columnOrDefault(left)
	own, constant := tr.table.columnOrDefault(bound)
	if own == nil {
		constant = bound
	}
	if counter == nil || !adopt.IsCounter(*counter) || own != nil && !own.Is("number") ||
		slices.ContainsFunc(nullable, func(c *rowstore.Column) bool { return c != counter && c != own }) {
		return false
	}
	inclusive := comparison[i].is("<=", ">=")
	if len(constant) > 0 && !tr.setWorkerLimit(constant, inclusive) {
		return false
	}
	switch t := &tr.facts.Table; {
	case own == nil:
	case inclusive:
		t.MaxRetries = own.Name
		tr.explain("max_retries", condition)
	default:
		t.MaxAttempts = own.Name
		tr.explain("max_attempts", condition)
	}
	tr.facts.Counter = counter.Name
	return true
}

// setWorkerLimit reports whether a constant is a valid limit that agrees with any earlier one.
func (tr *translation) setWorkerLimit(constant tokens, inclusive bool) bool {
	values, ok := literals([]tokens{constant})
	if !ok {
		return false
	}
	limit, err := strconv.Atoi(values[0])
	if inclusive {
		limit++
	}
	if err != nil || limit < 1 || limit > maxAttempts || tr.facts.MaxAttempts != 0 && tr.facts.MaxAttempts != limit {
		return false
	}
	tr.facts.MaxAttempts = limit
	return true
}

// columnOrDefault reads a column, or coalesce(column, fallback).
func (t Table) columnOrDefault(ts tokens) (column *rowstore.Column, fallback tokens) {
	if column = t.column(ts); column != nil {
		return column, nil
	}
	return t.coalesced(ts)
}
