package pgstore

import (
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// RowRejected reports whether the contents of a row can have caused err. A trigger can raise
// any SQLSTATE, so the list names the classes that concern the server, session or statement.
func (serverErrors) RowRejected(err error) bool {
	var e *pgconn.PgError
	if !errors.As(err, &e) || len(e.Code) < 2 {
		return false
	}
	switch e.Code[:2] {
	case "08", "0A", "25", "26", "28", "3B", "3D", "3F", "40", "42", "53", "55", "57", "58", "72", "F0", "HV", "XX":
		return false
	}
	return true
}

// Transient reports whether an error of the server concerns the session, the transaction, a lock or a resource.
func (serverErrors) Transient(err error) bool {
	state := sqldb.SQLState(err)
	prefixes := []string{"25", "26", "28", "3B", "3D", "40", "42P05", "53", "55006", "58", "72", "F0"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(state, prefix) })
}
