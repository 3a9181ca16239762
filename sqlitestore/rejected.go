package sqlitestore

import (
	"strings"

	sqlite3 "modernc.org/sqlite/lib"
)

// RowRejected reports whether the contents of a row can have caused err.
func (fileErrors) RowRejected(err error) bool {
	switch code(err) {
	case sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_MISMATCH, sqlite3.SQLITE_TOOBIG:
		return true
	case sqlite3.SQLITE_ERROR: // functions in triggers and indexes have no result code of their own
		return strings.Contains(err.Error(), "malformed JSON") || strings.Contains(err.Error(), "integer overflow")
	}
	return false
}

// Transient reports whether an error concerns the file, a lock or a resource.
func (e fileErrors) Transient(err error) bool {
	return code(err) != sqlite3.SQLITE_ERROR && !e.RowRejected(err)
}
