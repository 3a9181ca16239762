package rowstore

import (
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
)

// SQL returns a value for a field of Table that uses a SQL expression instead of a column:
//
//	Payload: rowstore.SQL("content::json ->> 'Value'")
//
// The expression runs with the relay's privileges. Never build it from untrusted input.
func SQL(expression string) string { return mapping.SQL(expression) }

// Expression returns the SQL expression in a field of Table. It reports false if the value was
// not made by SQL.
func Expression(value string) (expression string, ok bool) { return mapping.Expression(value) }

// SQLError is a mistake in the SQL of a mapping. Key is its configuration key, such as payload,
// header_columns[0] or on_delivery.sent_at, and Err is the cause.
type SQLError = usersql.Error

// HasSQL reports whether the mapping has Where or a SQL expression.
func (t Table) HasSQL() bool { return len(t.spec().WithDefaults().SQLSettings()) > 0 }
