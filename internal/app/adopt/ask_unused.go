package adopt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// IgnoreKey is the key of the question about the unused columns of a job table. Its answer is either
// a list of columns to ignore, or another key of the mapping with its value.
const IgnoreKey = "ignore_columns"

// Placeholders in the choices for IgnoreKey, which the user must replace.
const (
	AnyColumn    = "COLUMN"
	AnyCondition = "CONDITION"
)

// roleChoices returns the roles that an unused column can take. The usual ones keep their numbers
// when the question is repeated.
func (in *inference) roleChoices() (choices []Choice) {
	t, missing := in.mapping, in.report.Missing
	for _, role := range []struct {
		open          bool
		answer, label string
	}{
		{true, "max_attempts: COLUMN", "the row's limit on attempts: with 1, it runs once"},
		{true, "max_retries: COLUMN", "the row's limit on retries: with 0, it runs once"},
		{true, "claim_order: [COLUMN desc]", "a priority: the highest value runs first; text sorts alphabetically"},
		{true, "claim_order: [COLUMN asc]", "a priority: the lowest value runs first"},
		{true, "result: COLUMN", "the worker writes the handler's result to it"},
		{true, "where: CONDITION", "a row runs only if it meets this SQL condition"},
		{true, "header_columns: [COLUMN]", "the handler receives it as a header"},
		{t.Type == "", "type: COLUMN", "it selects the handler"},
		{t.NextAttempt == "" && t.AvailableAt == "", "available_at: COLUMN", "a row does not run before this time"},
		{t.Error == "", "error: COLUMN", "the worker writes the last error to it"},
		{t.ClaimedBy == "", "claimed_by: COLUMN", "the worker writes its name to it"},
		{slices.Contains(missing, "attempts"), "attempts: COLUMN", "the worker counts attempts in it, instead of in a new column"},
		{slices.Contains(missing, "claimed_at"), "claimed_at: COLUMN", "the worker writes the claim time to it, instead of to a new column"},
	} {
		if role.open {
			choices = append(choices, Choice{Answer: role.answer, Label: role.label, Mapping: role.answer})
		}
	}
	return choices
}

// unusedColumns returns the columns that a mapping neither uses nor ignores.
func unusedColumns(t *rowstore.Table, columns []rowstore.Column) []rowstore.Column {
	mapped := mappedColumns(t, columns)
	return filter(columns, func(c rowstore.Column) bool { return !mapped[c.Name] && !slices.Contains(t.IgnoreColumns, c.Name) })
}

// askForUnusedColumns requires a decision on every column that a worker would not use. It follows
// planChanges, which can remove columns from the mapping.
func (in *inference) askForUnusedColumns() {
	r := in.report
	columns := unusedColumns(in.mapping, in.table.Columns)
	if !in.worker.wanted || len(columns) == 0 {
		return
	}
	q := Question{Key: IgnoreKey, Text: "Does your scheduler use these columns? Give each a role with its key, or list it here.", Choices: in.roleChoices()}
	present := newEvidence(in.table, cmp.Or(r.present, &r.Table))
	var names []string
	uses := make([]ColumnUse, len(r.Columns))
	for i, c := range in.table.Columns {
		if slices.ContainsFunc(columns, func(x rowstore.Column) bool { return x.Name == c.Name }) {
			names, q.Evidence, uses[i] = append(names, c.Name), append(q.Evidence, present.describeInTasks(c)), ColumnUse{c.Name, "asked", IgnoreKey}
		}
	}
	for _, role := range [][2]string{{"on_delivery", "completion"}, {"on_failure", "the final failure"}} {
		for _, c := range filter(columns, func(c rowstore.Column) bool {
			return c.Is("time") && !c.Touched && !c.Generated && (role[0] == "on_failure" || in.mapping.Delivered != "delete")
		}) {
			answer := role[0] + ": " + flowMap(map[string]string{c.Name: rowstore.SQL(present.currentTimeSQL(c))})
			q.offer(Choice{Answer: answer, Label: "the worker sets it to the time of " + role[1], Mapping: answer})
		}
	}
	q.offer(Choice{Answer: flowList(slices.Concat(in.mapping.IgnoreColumns, names)...), Label: "the worker neither reads nor writes these columns"})
	in.draft.add(q)
	r.markAsked(uses, IgnoreKey)
}

// describeInTasks is a line of evidence with a column's values in unfinished and in completed rows.
func (e *evidence) describeInTasks(c rowstore.Column) string {
	done, isDone := e.deliveredRows(), func(r sample.Row) bool { return r.Has(e.mapping.PublishedAt) }
	if s := e.mapping.Status; s != nil {
		isDone = func(r sample.Row) bool { return r.Status(s.Column) == s.Published }
	}
	var parts []string
	if rows := e.table.Rows.Where(func(r sample.Row) bool { return !isDone(r) }); len(rows) > 0 {
		parts = append(parts, "in unfinished rows: "+summarize(rows, c))
	}
	if len(done) > 0 {
		parts = append(parts, "in completed rows: "+summarize(done, c))
	}
	return fmt.Sprintf("%s (%s) %s%s", c.Name, c.Type, cmp.Or(strings.Join(parts, "; "), "has no values, because the table is empty"), e.table.Scope())
}

// AnsweredKey returns the key that an answer sets, and its value. They differ from the question's
// key and the answer if the answer gives a column a role.
func AnsweredKey(key, answer string) (string, string) {
	if role, value, found := strings.Cut(answer, ":"); found && key == IgnoreKey && settingOf(strings.TrimSpace(role)).key != "" {
		return strings.TrimSpace(role), strings.TrimSpace(value)
	}
	return key, answer
}

// extend keeps the previous conditions or items of a key, because each answer for IgnoreKey
// concerns further columns.
func (s setting) extend(t, previous *rowstore.Table) {
	switch {
	case s.format(t) == "": // the answer was None
	case s.key == "where" && previous.Where != "":
		t.Where = bothConditions(previous.Where, "("+t.Where+")")
	case s.writes != nil:
		written := maps.Clone(*s.writes(t))
		maps.Copy(*s.writes(t), *s.writes(previous))
		maps.Copy(*s.writes(t), written)
	case s.list != nil:
		old := *s.list(previous)
		*s.list(t) = slices.Concat(old, slices.DeleteFunc(*s.list(t), func(item string) bool { return slices.Contains(old, item) }))
	}
}

// findUnusedColumns reports the columns that ignore_columns omits. Without that key, a configured
// mapping makes no statement about its unused columns.
func (rv *review) findUnusedColumns() {
	if columns := unusedColumns(rv.mapping, rv.table.Columns); rv.evidence.configured && rv.mapping.IgnoreColumns != nil && len(columns) > 0 {
		rv.add("unused-columns", "workers ignore columns that ignore_columns does not list", "columns: "+(&sample.Table{Columns: columns}).ColumnList(),
			"map each column, for example with max_attempts, claim_order, result or where, or add it to ignore_columns")
	}
}
