package adopt

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// limitChoices are the conditions with which a publisher may give up on failed rows.
type limitChoices struct {
	column     rowstore.Column
	evidence   string
	conditions []string
	best       string // as in stateConditions
	retried    bool   // a row at the limit has a planned retry
	guessed    bool   // the limit in best is only the highest count in the sample
}

// attemptsLimit returns no conditions if the rows show that the status alone ends the retries.
func (f *filterQuestions) attemptsLimit(overtaken sample.Rows) limitChoices {
	if f.worker { // a condition would leave a failed task pending
		return limitChoices{}
	}
	t, counter := f.mapping, f.mapping.Attempts
	if counter == "" && len(f.evidence.counters) > 0 {
		counter = f.evidence.counters[0]
	}
	if name := cmp.Or(counter, t.Error); name != "" && mentions(t.Where, name) || f.draft.facts.MaxAttempts > 0 { // the query has the limit
		return limitChoices{}
	}
	if counter == "" {
		if n := overtaken.CountSet(t.Error); n > 0 {
			return limitChoices{column: f.table.Column(t.Error), evidence: t.Error + " is set in " + countRows(int64(n)) + " that newer rows have overtaken",
				conditions: []string{f.db.Identifier(t.Error) + " IS NULL"}, best: undecided}
		}
		return limitChoices{}
	}
	attempts := f.db.Identifier(counter)
	if f.table.HasNull(counter) {
		attempts = "coalesce(" + attempts + ", 0)"
	}
	waiting, final := f.profile.pending, sample.Rows(nil)
	if s := t.Status; s != nil {
		if final = f.table.RowsWith(s.Column, s.Failed); f.draft.mayRetry {
			waiting, final = slices.Concat(waiting, final), nil
		}
	}
	limit := f.evidence.attemptLimit()
	if limit == "" {
		return f.limitInCode(f.table.Column(counter), attempts, waiting, final)
	}
	spent := waiting.Where(func(r sample.Row) bool { return r.Has(limit) && r.Integer(counter) >= r.Integer(limit) })
	x := limitChoices{column: f.table.Column(limit), conditions: []string{attempts + " < " + f.db.Identifier(limit)},
		evidence: fmt.Sprintf("%s has reached %s in %d of %d undelivered rows", counter, limit, len(spent), len(waiting))}
	if len(spent) > 0 || len(final) == 0 {
		x.best = x.conditions[0]
	}
	if planned := f.evidence.plannedRetries(spent); len(planned) > 0 { // the limit in the row speaks for the condition, and the retry against it
		x.best = undecided
	}
	return x
}

// limitInCode offers the limits that a publisher may have although no column holds one. waiting are
// the rows that may be sent, and final those that have a status for permanent failures.
func (f *filterQuestions) limitInCode(c rowstore.Column, attempts string, waiting, final sample.Rows) limitChoices {
	most, e, s := highest(waiting, c.Name), f.evidence, f.mapping.Status
	abandoned := f.profile.overtaken().Where(func(r sample.Row) bool { return !e.retryScheduled(sample.Rows{r}) })
	stopped := abandoned
	if s == nil || s.Failed == "" { // the counter is the only way to give up
		stopped = waiting
	}
	reached := most >= usualAttempts && highest(stopped, c.Name) == most
	endedByStatus := most < highest(final, c.Name)
	possible := f.draft.mayRetry || slices.ContainsFunc(f.mapping.AlsoPending, isFailure) && len(final) == 0 || e.needsConfirmation() && !endedByStatus
	if !reached && (!possible || !f.draft.report.HasMessages()) {
		return limitChoices{}
	}
	x := limitChoices{column: c, best: undecided,
		evidence: fmt.Sprintf("%s is at most %d in the rows that may be sent%s; if your publisher has a limit, also set it as the destination's retry.max_attempts", c.Name, most, f.table.Scope())}
	for _, limit := range []int64{most, usualAttempts, 5} {
		if condition := fmt.Sprintf("%s < %d", attempts, limit); limit > 1 && limit >= most && !slices.Contains(x.conditions, condition) {
			x.conditions = append(x.conditions, condition)
		}
	}
	if !reached && !f.draft.mayRetry && !slices.ContainsFunc(f.mapping.AlsoPending, isFailure) { // no row suggests a limit
		x.best = ""
	}
	atLimit := waiting.Where(func(r sample.Row) bool { return r.Integer(c.Name) == most })
	if planned := e.plannedRetries(atLimit); reached && len(planned) > 0 {
		x.evidence += fmt.Sprintf("; %s plans a further attempt for %s at %d", e.retryTimeColumn(), countRows(int64(len(planned))), most)
		if x.retried = true; len(planned) == len(atLimit) {
			x.best = ""
		}
	} else if reached && !f.sentAtLimit(c.Name, most) {
		x.best = x.conditions[0]
		x.guessed = len(abandoned) == 0 || slices.ContainsFunc(abandoned, func(r sample.Row) bool { return r.Integer(c.Name) != most }) ||
			slices.ContainsFunc(f.unmapped, func(other rowstore.Column) bool { return f.isState(other) && f.distinguishes(other, abandoned) })
	}
	return x
}

// sentAtLimit reports whether a row was delivered after its counter had reached a limit.
func (f *filterQuestions) sentAtLimit(counter string, limit int64) bool {
	delivered := f.profile.delivered
	if delivered.CountSet(counter) == len(delivered) { // the successful attempt is counted too
		limit++
	}
	return highest(delivered, counter) >= limit
}

// distinguishes reports whether the values of a column in some pending rows occur in no other pending or delivered row.
func (f *filterQuestions) distinguishes(c rowstore.Column, rows sample.Rows) bool {
	values := map[string]bool{}
	for _, r := range rows {
		values[r.Status(c.Name)] = true
	}
	alike := slices.Concat(f.profile.pending, f.profile.delivered).Where(func(r sample.Row) bool { return values[r.Status(c.Name)] })
	return len(alike) == len(rows)
}

// highest returns the maximum of an integer column, or 0 without rows.
func highest(rows sample.Rows, column string) int64 {
	if len(rows) == 0 {
		return 0
	}
	_, high := rows.Bounds(column)
	return high
}
