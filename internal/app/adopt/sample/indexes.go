package sample

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// Index is an index that returns rows in order.
type Index = sqldb.Index

// LeadsIndex reports whether a column is the first of an index that is not partial.
func (t *Table) LeadsIndex(column string) bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Where == "" && x.Columns[0] == column })
}

// IsRowID reports whether a column is an alias of SQLite's rowid.
func (t *Table) IsRowID(c rowstore.Column) bool {
	return t.DB.Dialect == outrider.SQLite && c.Key && strings.EqualFold(c.Type, "integer") && !slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Primary })
}

// Indexed reports whether an index contains a column or refers to it in its condition.
func (t *Table) Indexed(c rowstore.Column) bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return slices.Contains(x.Columns, c.Name) }) || t.InPredicate(c)
}

// InPredicate reports whether the condition of a partial index refers to a column.
func (t *Table) InPredicate(c rowstore.Column) bool {
	name := regexp.MustCompile(`\b` + regexp.QuoteMeta(c.Name) + `\b`)
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return name.MatchString(x.Where) })
}
