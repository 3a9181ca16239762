package sqldb

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxNameBytes is the length at which PostgreSQL silently truncates an identifier.
const maxNameBytes = 63

// CheckSchema returns an error if name cannot be the PostgreSQL schema of Outrider's tables.
// The name is case-sensitive and unquoted. The empty name, which selects no schema, is valid.
func CheckSchema(name string) error {
	switch {
	case len(name) > maxNameBytes:
		return errors.New("is longer than 63 bytes, the limit of PostgreSQL")
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("contains a control character or invalid UTF-8")
	case strings.HasPrefix(name, "pg_") || name == "information_schema" || name == "$user":
		return errors.New("is reserved by PostgreSQL")
	}
	return nil
}

// SetLocalSchema returns a statement that makes schema the only one in the search path until
// the transaction ends. It takes no snapshot, so the isolation level can still be set.
func SetLocalSchema(schema string) string {
	return "set local search_path = " + postgres{}.Quote(schema)
}

// AddSchema returns a query that puts schema before the current search path, for the session or
// the transaction. It is for connections that also use an application's table, whose triggers and
// operators need the application's schemas. Such connections must look up optional tables with OwnTable.
func AddSchema(schema string, local bool) string {
	return fmt.Sprintf(`select pg_catalog.set_config('outrider.schema', %[1]s, %[2]t),
		pg_catalog.set_config('search_path', pg_catalog.concat_ws(', ', %[1]s, nullif(pg_catalog.current_setting('search_path'), '')), %[2]t)`,
		EscapedLiteral(postgres{}.Quote(schema)), local)
}

// OwnTable returns the PostgreSQL expression for the OID of one of Outrider's tables, or NULL. name
// is a text expression. After AddSchema, it never finds the table of another outbox in the search path.
func OwnTable(name string) string {
	return `to_regclass(concat_ws('.', nullif(current_setting('outrider.schema', true), ''), ` + name + `::text))`
}

// EscapedLiteral returns a PostgreSQL string literal that does not depend on standard_conforming_strings.
func EscapedLiteral(text string) string {
	return "E" + enclose(`'`, strings.ReplaceAll(text, `\`, `\\`))
}

// JoinName is the reverse of SplitName. table can be quoted.
func JoinName(schema, table string) string {
	if strings.ContainsAny(schema, ".`") {
		schema = `"` + schema + `"`
	}
	return schema + "." + table
}
