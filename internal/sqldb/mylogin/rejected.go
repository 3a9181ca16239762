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

// Transient reports whether an error of the server concerns the session, the transaction, a lock or a resource.
func (Errors) Transient(err error) bool {
	var e *mysql.MySQLError
	if !errors.As(err, &e) {
		return false
	}
	switch e.Number {
	case codeReadOnly, codeReadOnlyDB, 1036, 1223, 1874, // read-only
		codeAccess, codeNoDatabase, 1129, 1130, 1820, 1862, 3032, 3118, 4031, 4151, // the login or the session
		codeDiskFull, codeTableFull, codeUserFull, codeUserLimit, 3, 5, 1016, 1024, 1026, 1030, // storage and quotas
		1037, 1038, 1041, 1135, 1197, 1206, 1461, 1637, 3170, 4081, 4082, // memory and other limits
		1020, 1412, 1615, 1689, 3024, 3058, 3572, // concurrent changes, locks and timeouts
		1181, 1598, 3100, codeMemberNotOnline, codeMemberWaitFailed, codeMemberLeaving: // the binary log and replication
		return true
	}
	switch string(e.SQLState[:2]) {
	case "25", "28", "40", "70", "XA": // transaction state, authorization, rollback, interruption
		return true
	}
	return false
}
