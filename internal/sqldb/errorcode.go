package sqldb

import (
	"errors"
	"regexp"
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

// IsDeadlock reports whether the server has rolled back a transaction to end a deadlock, or because
// it conflicts with a transaction of another member of the cluster.
func IsDeadlock(err error) bool {
	const mysqlDeadlock = 1213
	return SQLState(err) == "40P01" || IsMySQLError(err, mysqlDeadlock) || IsGroupConflict(err)
}

// IsGroupConflict reports whether Group Replication has rolled back a transaction at its COMMIT. That is error
// 3101, or 1180 with the engine's code for a deadlock if the other member's change had already been applied.
func IsGroupConflict(err error) bool {
	const rolledBack, duringCommit = 3101, 1180
	return IsMySQLError(err, rolledBack) || IsMySQLError(err, duringCommit) && engineDeadlock.MatchString(err.Error())
}

// engineDeadlock matches the first number in the message of error 1180, whose language can vary.
var engineDeadlock = regexp.MustCompile(`Error 1180( \(\w+\))?: \D*149\b`)

// StrictModeHint is the fix for Topology.RefusesLocks and IsStrictModeRefusal.
const StrictModeHint = "set pxc_strict_mode = MASTER on every node, and write and migrate on one node: Outrider needs GET_LOCK and LOCK TABLES"

// IsStrictModeRefusal reports whether Percona XtraDB Cluster has refused to take or release a lock.
func IsStrictModeRefusal(err error) bool {
	return err != nil && strictModeRefusal.MatchString(err.Error())
}

var strictModeRefusal = regexp.MustCompile(`prohibits use of (\w+_LOCKS?|LOCK TABLE)\b.*pxc_strict_mode`)
