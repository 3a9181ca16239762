package sqldb

import (
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Placeholder returns the placeholder that a database uses for argument n. The first argument is 1.
func Placeholder(kind outrider.Dialect, n int) string {
	if kind == outrider.Postgres {
		return "$" + strconv.Itoa(n)
	}
	return "?"
}

// Rebind replaces every ? in a query with the placeholder of a database. Unlike DB.Bind, it does
// not parse the query, so quoted text must not contain a question mark.
func Rebind(kind outrider.Dialect, query string) string {
	if kind != outrider.Postgres {
		return query
	}
	parts := strings.Split(query, "?")
	for n := 1; n < len(parts); n++ {
		parts[n] = Placeholder(kind, n) + parts[n]
	}
	return strings.Join(parts, "")
}
