package sqldb

import "github.com/outrider-dev/outrider"

// ReadOnlyExpression returns a Boolean expression for whether the server refuses writes. Reads keep
// succeeding on a former primary, so a poll that no write follows must select it.
func ReadOnlyExpression(kind outrider.Dialect) string {
	switch kind {
	case outrider.Postgres:
		return `current_setting('transaction_read_only')::bool`
	case outrider.MySQL:
		return `concat(@@read_only) not in ('0', 'OFF')`
	default:
		return `false`
	}
}
