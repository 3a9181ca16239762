package mapping

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider"
)

// The keys that list further columns to write.
const (
	onDeliveryKey = "on_delivery"
	onFailureKey  = "on_failure"
)

// Assignment is a column and the SQL for its new value.
type Assignment struct{ Column, Value string }

// furtherWrite is an entry of Spec.OnDelivery or Spec.OnFailure.
type furtherWrite struct{ list, column, value string }

func (w furtherWrite) key() string { return w.list + "." + w.column }

// furtherWrites returns the entries of OnDelivery and then those of OnFailure, each sorted by column.
func (s *Spec) furtherWrites() (writes []furtherWrite) {
	add := func(list string, values map[string]string) {
		for _, column := range slices.Sorted(maps.Keys(values)) {
			writes = append(writes, furtherWrite{list, column, values[column]})
		}
	}
	add(onDeliveryKey, s.OnDelivery)
	add(onFailureKey, s.OnFailure)
	return writes
}

// bareNow matches a setting whose SQL is only the current time of the session.
var bareNow = regexp.MustCompile(`(?i)^` + expressionPrefix + `\s*(?:now\s*\(\s*\d?\s*\)|(?:current_timestamp|localtimestamp)\s*(?:\(\s*\d?\s*\))?)\s*$`)

// newAssignments compiles one list of further columns. Expressions precede constants, because on
// MySQL an expression sees the values that earlier assignments have written. The current time is
// written in the column's zone and unit, if they are known.
func newAssignments(t *Table, times *Times, list string) []Assignment {
	var expressions, constants []Assignment
	for _, w := range t.furtherWrites() {
		switch {
		case w.list != list:
		case bareNow.MatchString(w.value) && times.current(w.column) != "":
			expressions = append(expressions, Assignment{w.column, times.current(w.column)})
		case IsExpression(w.value):
			expressions = append(expressions, Assignment{w.column, t.sql.assignments[w.key()].SQL})
		default:
			constants = append(constants, Assignment{w.column, t.valueLiteral(w.column, w.value)})
		}
	}
	return append(expressions, constants...)
}

// furtherColumns checks that each further column can be written together with its outcome.
func (c checker) furtherColumns() error {
	if len(c.OnDelivery) > 0 && c.Delivered != ByMark {
		return outrider.WithHint(fmt.Errorf("on_delivery: cannot be used with delivered: %s, which does not update the row", c.Delivered),
			"map status or published_at and set delivered to mark, or remove on_delivery")
	}
	always := []Setting{{"version", c.Version}}
	if c.Status != nil {
		always = append(always, Setting{"status.column", c.Status.Column})
	}
	marks := map[string][]Setting{
		onDeliveryKey: append([]Setting{{"published_at", c.PublishedAt}, {"result", c.Result}}, always...),
		onFailureKey:  append([]Setting{{"attempts", c.Attempts}, {"error", c.Error}}, always...),
	}
	for _, w := range c.furtherWrites() {
		if w.column == "" {
			return errors.New(w.list + ": a column name is empty")
		}
		if err := c.column(w.key(), w.column, false); err != nil {
			return err
		}
		if i := slices.IndexFunc(marks[w.list], func(s Setting) bool { return s.Column == w.column }); i >= 0 {
			return fmt.Errorf("%s: the relay already writes column %s as %s", w.key(), w.column, marks[w.list][i].Key)
		}
		if !IsExpression(w.value) {
			if err := valueFits(w.key(), c.Columns[w.column], w.value); err != nil {
				return err
			}
		}
	}
	return nil
}
