package mylogin

import (
	"errors"

	"github.com/go-sql-driver/mysql"
)

// Errors about a row whose SQLSTATE does not identify them.
const (
	codeTruncated      = 1265
	codeIncorrectValue = 1366
	codeSignal         = 1644
	codeCheck          = 3819
)

// RowRejected reports whether the contents of a row can have caused err.
func (Errors) RowRejected(err error) bool {
	var e *mysql.MySQLError
	if !errors.As(err, &e) {
		return false
	}
	switch e.Number {
	case codeTruncated, codeIncorrectValue, codeSignal, codeCheck:
		return true
	}
	switch string(e.SQLState[:2]) {
	case "21", "22", "23", "45": // cardinality, data, integrity, user-defined
		return true
	}
	return false
}
