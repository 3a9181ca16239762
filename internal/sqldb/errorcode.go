package sqldb

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Error numbers of MySQL and MariaDB that several packages test.
const (
	MySQLTableDenied  = 1142
	MySQLColumnDenied = 1143
	MySQLNoSuchTable  = 1146
	MySQLLockTimeout  = 1205 // also NOWAIT on MariaDB
)

// IsMySQLError reports whether err has one of the error numbers. It reads the text, because the
// driver's error has no method for the number, and this package links no driver.
func IsMySQLError(err error, numbers ...int) bool {
	return err != nil && slices.ContainsFunc(numbers, func(n int) bool { return strings.Contains(err.Error(), "Error "+strconv.Itoa(n)) })
}

// SQLState returns the code of a PostgreSQL error, or "" for any other.
func SQLState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}

// IsDenied reports whether PostgreSQL or MySQL refused a statement for lack of a privilege.
// On MySQL, that includes a refused login.
func IsDenied(err error) bool {
	if state := SQLState(err); state != "" {
		return state == "42501"
	}
	return err != nil && strings.Contains(err.Error(), "denied")
}

// IsTableDenied is like IsDenied, but on MySQL it is true only for a privilege on a table or column.
func IsTableDenied(err error) bool {
	return SQLState(err) == "42501" || IsMySQLError(err, MySQLTableDenied, MySQLColumnDenied)
}

// IsLockTimeout reports whether a statement gave up waiting for a lock.
func IsLockTimeout(err error) bool {
	return SQLState(err) == "55P03" || IsMySQLError(err, MySQLLockTimeout)
}

// IsDeadlock reports whether the server has aborted a transaction to end a deadlock.
func IsDeadlock(err error) bool {
	const mysqlDeadlock = 1213
	return SQLState(err) == "40P01" || IsMySQLError(err, mysqlDeadlock)
}
