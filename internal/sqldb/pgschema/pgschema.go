// Package pgschema checks, quotes and selects the PostgreSQL schema of Outrider's tables. It uses
// only the standard library, because applications link it through package migrate.
package pgschema

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxNameBytes is the length at which PostgreSQL silently truncates an identifier.
const maxNameBytes = 63

// Check returns an error if name cannot be the PostgreSQL schema of Outrider's tables.
// The name is case-sensitive and unquoted. The empty name, which selects no schema, is valid.
func Check(name string) error {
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

// SetLocal returns a statement that makes schema the only one in the search path until
// the transaction ends. It takes no snapshot, so the isolation level can still be set.
func SetLocal(schema string) string {
	return "set local search_path = " + Quote(schema)
}

// Quote returns name as an identifier.
func Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// Qualify adds a schema, unless it is empty, to the name of one of Outrider's objects. Statements
// in hints need it, because the operator's search path can lead to another outbox.
func Qualify(schema, name string) string {
	if schema == "" {
		return name
	}
	return Quote(schema) + "." + name
}

// Literal returns a string literal that does not depend on standard_conforming_strings.
func Literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}
