package sqldb

import (
	"regexp"

	"github.com/outrider-dev/outrider"
)

// AsBytes returns an expression that sorts a text by its bytes, whatever its collation is.
func AsBytes(kind outrider.Dialect, text string) string {
	switch kind {
	case outrider.Postgres:
		return text + `::text collate "C"`
	case outrider.MySQL:
		return `cast(` + text + ` as binary)`
	}
	return text + ` collate binary`
}

var transactionTime = regexp.MustCompile(`(?i)\b((now|transaction_timestamp|statement_timestamp)\(\)|(current_timestamp|localtimestamp)\b(\(\d\))?)`)

// SetClockDefault returns the PostgreSQL statement that gives each row of a transaction its own time.
// It keeps the rest of the column's default, such as a conversion to UTC. The names must be quoted.
func SetClockDefault(table, column, current string) string {
	value := "clock_timestamp()"
	if transactionTime.MatchString(current) {
		value = transactionTime.ReplaceAllString(current, value)
	}
	return "alter table " + table + " alter column " + column + " set default " + value
}
