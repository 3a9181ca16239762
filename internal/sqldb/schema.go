package sqldb

import (
	"errors"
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
