package dburl

import "regexp"

// keywordForm matches KEY=VALUE pairs, in any order, of which one selects a server, database or user.
// The connection strings of .NET and ODBC do not match, because semicolons separate their pairs.
var keywordForm = regexp.MustCompile(`(?s)^\s*([\w.]+\s*=.*[^;\s]\s+)?(host|port|dbname|database|user|service)\s*=`)

// IsPostgresKeywords reports whether an address has PostgreSQL's keyword form, as in "user=app host=db".
func IsPostgresKeywords(dsn string) bool { return keywordForm.MatchString(dsn) }
