package dburl

import (
	"regexp"
	"strings"
)

var (
	firstKeyword = regexp.MustCompile(`^\s*[\w.]+\s*=`)
	// addressKeyword matches a keyword that selects a server, database or user, unless it follows
	// a semicolon, as in the connection strings of .NET and ODBC.
	addressKeyword = regexp.MustCompile(`(^\s*|[^;\s]\s+)(host|port|dbname|database|user|service)\s*=`)
)

// IsPostgresKeywords reports whether an address has PostgreSQL's keyword form, as in "user=app host=db".
// Only that form has dbname, which therefore also counts after a password that ends with a semicolon.
func IsPostgresKeywords(dsn string) bool {
	return firstKeyword.MatchString(dsn) && (addressKeyword.MatchString(dsn) || strings.Contains(dsn, "dbname="))
}
