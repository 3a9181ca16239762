package mapping

import "strings"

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
