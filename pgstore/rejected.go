package pgstore

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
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
