package mapping

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
)

// Assignment is a column and the SQL for its new value.
type Assignment struct{ Column, Value string }

// deliveryColumns returns the columns of OnDelivery, sorted.
func (s *Spec) deliveryColumns() []string { return slices.Sorted(maps.Keys(s.OnDelivery)) }

// newOnDelivery compiles Spec.OnDelivery. Expressions precede constants, because on MySQL an
// expression sees the values that earlier assignments have written.
func newOnDelivery(t *Table) []Assignment {
	var expressions, constants []Assignment
	for _, name := range t.deliveryColumns() {
		if IsExpression(t.OnDelivery[name]) { // they are parsed in the same order
			expressions = append(expressions, Assignment{name, t.sql.onDelivery[len(expressions)].SQL})
		} else {
			constants = append(constants, Assignment{name, t.valueLiteral(name, t.OnDelivery[name])})
		}
	}
	return append(expressions, constants...)
}

// onDelivery checks that the columns of OnDelivery can be written together with the mark of a delivery.
func (c checker) onDelivery() error {
	if len(c.OnDelivery) > 0 && c.Delivered != ByMark {
		return outrider.WithHint(fmt.Errorf("on_delivery: cannot be used with delivered: %s, which does not update the row", c.Delivered),
			"map status or published_at and set delivered to mark, or remove on_delivery")
	}
	marks := []Setting{{"published_at", c.PublishedAt}, {"version", c.Version}, {"result", c.Result}}
	if c.Status != nil {
		marks = append(marks, Setting{"status.column", c.Status.Column})
	}
	for _, name := range c.deliveryColumns() {
		key := "on_delivery." + name
		if name == "" {
			return errors.New("on_delivery: a column name is empty")
		}
		if err := c.column(key, name, false); err != nil {
			return err
		}
		if i := slices.IndexFunc(marks, func(s Setting) bool { return s.Column == name }); i >= 0 {
			return fmt.Errorf("%s: the relay already writes column %s as %s", key, name, marks[i].Key)
		}
		if _, ok := Expression(c.OnDelivery[name]); !ok {
			if err := valueFits(key, c.Columns[name], c.OnDelivery[name]); err != nil {
				return err
			}
		}
	}
	return nil
}
