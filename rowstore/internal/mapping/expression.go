package mapping

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// expressionPrefix marks a setting as a SQL expression. No column name contains a NUL character.
const expressionPrefix = "\x00sql:"

// SQL returns the setting for a SQL expression.
func SQL(expression string) string { return expressionPrefix + expression }

// Expression returns the SQL expression of a setting, if it has one.
func Expression(setting string) (expression string, ok bool) {
	if expression, ok = strings.CutPrefix(setting, expressionPrefix); !ok {
		return "", false
	}
	return expression, true
}

// Embed returns a user's SQL in parentheses, for use in any statement on the table. Compile has
// refused text that sqldb.ParseFragment does not accept.
func (t *Table) Embed(text string) string {
	f, _ := sqldb.ParseFragment(t.Kind(), text)
	return f.SQL
}

// ColumnsIn returns the columns of the table that a user's SQL names, sorted by name.
func (t *Table) ColumnsIn(text string) (columns []string) {
	f, _ := sqldb.ParseFragment(t.Kind(), text)
	for column := range t.Columns {
		if slices.ContainsFunc(f.Names, func(n sqldb.Name) bool { return n.Matches(t.Kind(), column) }) {
			columns = append(columns, column)
		}
	}
	slices.Sort(columns)
	return columns
}
