package library

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// maxValues limits the distinct values that one query returns.
const maxValues = 50

// draft is a Mapping under construction. Its methods take normalized column names.
type draft struct {
	Mapping
	source *sample.Table
	sql    syntax
	err    error // of the first query that failed
}

// name returns the name of a column as the database spells it, or "" if the table lacks it.
func (d *draft) name(column string) string {
	if c := findColumn(d.source.Columns, column); c != nil {
		return c.Name
	}
	return ""
}

func (d *draft) has(column string) bool { return d.name(column) != "" }

// ref returns a column for use in SQL.
func (d *draft) ref(column string) string { return d.sql.identifier(d.name(column)) }

// text returns an expression for the content of a text, JSON or binary column as text.
func (d *draft) text(column string) string {
	return d.sql.columnText(*findColumn(d.source.Columns, column))
}

// leave records why columns are not mapped. It ignores those that the table lacks.
func (d *draft) leave(reason string, columns ...string) {
	for _, column := range columns {
		if d.has(column) {
			d.Unused[d.name(column)] = reason
		}
	}
}

// distinct returns the sorted values of an expression in a sample of the rows that meet a condition.
// An empty condition selects all rows.
func (d *draft) distinct(expression, condition string) []string {
	return d.distinctIn(d.source.Name, expression, condition)
}

// distinctIn is like distinct, for another table.
func (d *draft) distinctIn(table, expression, condition string) []string {
	values, err := d.source.DB.Strings(fmt.Sprintf("select distinct v from (select %s as v from %s where %s limit %d) s limit %d",
		expression, d.sql.QuoteTable(table), cmp.Or(condition, "1 = 1"), sample.MaxRows, maxValues))
	d.err = cmp.Or(d.err, err)
	slices.Sort(values)
	return values
}

// exists reports whether a row meets a condition.
func (d *draft) exists(condition string) bool { return len(d.distinct("1", condition)) > 0 }

// sibling returns the qualified name of a table in the same schema, or "" if it does not exist.
func (d *draft) sibling(name string) string {
	if strings.Contains(name, ".") {
		name = `"` + name + `"`
	}
	if schema, _ := rowstore.CutName(d.source.Name); schema != "" {
		name = schema + "." + name
	}
	db := d.source.DB
	columns, err := rowstore.Columns(db.Context, db.Pool, db.Dialect, name)
	if d.err = cmp.Or(d.err, err); len(columns) == 0 {
		return ""
	}
	return name
}

// list formats values for a message.
func list(values []string) string { return cmp.Or(strings.Join(values, ", "), "none") }
