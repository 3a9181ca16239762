package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// findExcludedRetries reports the settings that exclude a row when Outrider has attempted it once.
func (rv *review) findExcludedRetries() {
	if !rv.evidence.configured {
		return
	}
	written := slices.DeleteFunc(slices.Clone(rv.mapping.Except), func(name string) bool { return !slices.Contains(leftByFailure(rv.mapping), name) })
	if names := strings.Join(written, ", "); names != "" {
		rv.addExcludedRetries("except", "Outrider writes "+names, "remove "+names+" from except")
	}
	if rv.mapping.Where != "" {
		rv.findConditionsAgainstRetries()
	}
}

func (rv *review) addExcludedRetries(key, evidence, fix string) {
	rv.add("retries-excluded", key+" excludes rows once Outrider has attempted them, so they stay pending and are neither retried nor reported as late",
		evidence, fix+"; the rows that it has excluded are then retried")
}

// findConditionsAgainstRetries lets the database evaluate each part of where, so its wording does not matter.
func (rv *review) findConditionsAgainstRetries() {
	t := rv.mapping
	var harmful, harmless []string
	for _, term := range sqldb.Conjuncts(rv.db.Dialect, t.Where) {
		if rv.excludesRetries(term) {
			harmful = append(harmful, term)
		} else {
			harmless = append(harmless, term)
		}
	}
	if len(harmful) == 0 {
		return
	}
	condition, fix := strings.Join(harmful, " and "), "remove where from the mapping"
	if written, others := rv.columnsOf(condition); len(others) > 0 {
		fix = "rewrite where without " + (&sample.Table{Columns: written}).ColumnList()
	} else if len(harmless) > 0 {
		fix = "set where: " + yamlValue(strings.Join(harmless, " and "))
	}
	rv.addExcludedRetries("where", "the condition is "+oneLine(condition), fix)
}

// leftBySnooze returns the columns that stay changed in a pending row that was postponed without an attempt.
func leftBySnooze(t *rowstore.Table) []string {
	if !t.Workers { // a relay clears its claim when it releases a row
		return []string{t.Version, t.NextAttempt}
	}
	return []string{t.Version, t.NextAttempt, t.ClaimedBy, t.ClaimedAt}
}

// leftByFailure returns the columns that stay changed in a pending row after a failed attempt.
func leftByFailure(t *rowstore.Table) []string { return append(leftBySnooze(t), t.Attempts, t.Error) }

// columnsOf returns the columns that a condition reads: those that a failure changes, and the others.
func (rv *review) columnsOf(condition string) (written, others []rowstore.Column) {
	for _, c := range rv.table.Columns {
		switch {
		case !mentions(condition, c.Name):
		case slices.Contains(leftByFailure(rv.mapping), c.Name):
			written = append(written, c)
		default:
			others = append(others, c)
		}
	}
	return written, others
}

// excludesRetries reports whether a condition holds for a new row, but not for the same row long after its first attempt.
func (rv *review) excludesRetries(condition string) bool {
	t := rv.mapping
	written, others := rv.columnsOf(condition)
	isLimit := func(c rowstore.Column) bool {
		return c.Name == rv.evidence.attemptLimit() || isNumber(c) && nameHas(c.Name, "max", "limit")
	}
	if len(written) == 0 || slices.ContainsFunc(others, isLimit) { // a row's own limit on attempts can be 1
		return false
	}
	holdsAfter := func(changed []string) string {
		return rv.holdsWith(condition, written, func(c rowstore.Column) string {
			if slices.Contains(changed, c.Name) {
				return rv.attemptedValue(c)
			}
			return rv.emptyValue(c)
		})
	}
	asNew := holdsAfter(nil) + " or " + rv.holdsWith(condition, written, func(rowstore.Column) string { return "null" })
	excluded := "not " + holdsAfter(leftByFailure(t))
	if t.Workers {
		excluded += " or " + holdsAfter(nil) + " and not " + holdsAfter(leftBySnooze(t))
	}
	return rv.table.AnyMeets("("+asNew+") and ("+excluded+")", others)
}

// holdsWith returns SQL for whether a row would meet a condition with other values in some columns.
// The empty query gives each value the type of its column.
func (rv *review) holdsWith(condition string, columns []rowstore.Column, value func(rowstore.Column) string) string {
	var names, values []string
	for _, c := range columns {
		v := value(c)
		if rv.db.Dialect == outrider.SQLite && isNumber(c) { // a union drops the column's affinity
			v = "cast(" + v + " as integer)"
		}
		names = append(names, rv.db.Quote(c.Name))
		values = append(values, v)
	}
	row := "select " + strings.Join(names, ", ") + " from " + rv.table.Quoted + " where 1 = 0 union all select " + strings.Join(values, ", ")
	return "exists (select 1 from (" + row + ") " + rv.db.Quote(rv.table.BareName) + " where " + rv.db.Value(rowstore.SQL(condition)) + ")"
}

// emptyValue returns SQL for what a new row has in a written column, unless it has NULL.
func (rv *review) emptyValue(c rowstore.Column) string {
	switch {
	case isNumber(c) && (!c.Null || !rv.isWrittenTime(c)):
		return "0"
	case rv.isWrittenTime(c), sample.IsJSON(c):
		return "null"
	}
	return "''"
}

// attemptedValue returns SQL for what a first attempt leaves in a written column. Times are long
// past, so that a delay before the retry does not count.
func (rv *review) attemptedValue(c rowstore.Column) string {
	switch {
	case isNumber(c):
		return "1"
	case rv.isWrittenTime(c):
		return "'2000-01-01 00:00:00'"
	}
	return `'"text"'` // also valid as JSON
}

func (rv *review) isWrittenTime(c rowstore.Column) bool {
	return c.Name == rv.mapping.ClaimedAt || c.Name == rv.mapping.NextAttempt
}
