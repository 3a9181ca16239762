package mylogin

import (
	"errors"
	"fmt"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// The server's error numbers.
const (
	codeAccess      = 1044
	codePassword    = 1045
	codeNoDatabase  = 1049
	codeDiskFull    = 1021
	codeTableFull   = 1114
	codeUnknown     = 1054 // column
	codeRefused     = 1142
	codeColumn      = 1143 // refused
	codeNoTable     = 1146
	codeLockTimeout = 1205
	codeDeadlock    = 1213
	codeReadOnly    = 1290
	codeReadOnlyToo = 1792
	codeReadOnlyDB  = 1836
	codeSyntax      = 1064
	codeNoVariable  = 1193
	codeGlobalOnly  = 1229
	codeWrongValue  = 1231
	codeWrongType   = 1232
	codeTLSRequired = 3159
	codeOutOfRange  = 1690

	codeServerFull      = 1040
	codeNodeNotReady    = 1047 // Galera
	codeUserFull        = 1203
	codeUserLimit       = 1226 // also other resources than connections
	codeUnspecified     = 1105
	codeDuringCommit    = 1180
	codeInterrupted     = 1317
	codeKilled          = 1927
	codeSessionKilled   = 3169
	codeHostgroupLocked = 9006 // ProxySQL

	// Group Replication cannot provide the session's consistency level.
	codeMemberNotOnline  = 3796
	codeMemberWaitFailed = 3797
	codeMemberLeaving    = 3799
)

// code is the server's number of an error; 0: it is not the server's.
func code(err error) uint16 {
	var e *mysql.MySQLError
	if errors.As(err, &e) {
		return e.Number
	}
	return 0
}

// Errors implements rowstore.Errors.
type Errors struct{}

// Answered is false for the errors that can follow a commit: those of a proxy, and those with which
// the server interrupts a statement or ends a connection.
func (Errors) Answered(err error) bool {
	var e *mysql.MySQLError
	if !errors.As(err, &e) || fromProxy(e.Number) {
		return false
	}
	switch e.Number {
	case codeDuringCommit:
		return sqldb.IsGroupConflict(err)
	case codeUnspecified, codeInterrupted, codeKilled, codeSessionKilled:
		return false
	}
	return string(e.SQLState[:2]) != "08"
}

// fromProxy recognizes the numbers that no server sends: those of the client library, which proxies
// forward when they lose the server, and those of ProxySQL.
func fromProxy(number uint16) bool { return number/1000 == 2 || number/1000 == 9 }

// InTheWay reports a deadlock, a lock timeout, or a conflict with another member of a cluster.
func (Errors) InTheWay(err error) bool {
	c := code(err)
	return c == codeDeadlock || c == codeLockTimeout || sqldb.IsGroupConflict(err)
}

// Explain calls the function Explain.
func (Errors) Explain(err error) error { return Explain(err) }

// explainConnect adds a hint to errors whose cause is known only while connecting, when
// the only statements are those that the driver makes from the DSN's parameters.
func explainConnect(err error) error {
	switch code(err) {
	case codeSyntax, codeUnknown, codeNoVariable, codeGlobalOnly, codeWrongValue, codeWrongType:
		return outrider.WithHint(err, hintParameters)
	case codeTLSRequired:
		return outrider.WithHint(err, "add ssl-mode=VERIFY_IDENTITY to the DSN, with ssl-ca=FILE for a private CA, or add a tls block to the configuration file")
	}
	if hint := tlsHint(err); hint != "" {
		return outrider.WithHint(err, hint)
	}
	return err
}

// explainNode adds the address of a cluster's member to the errors that its outage can cause.
func explainNode(address string, err error) error {
	switch {
	case strings.Contains(err.Error(), address):
		return err
	case code(err) == codeLockTimeout: // also the result of a failed wait for replication
		err = outrider.WithHint(err, "this node may be behind its cluster or cut off from it: on Galera, check wsrep_cluster_status and wsrep_local_recv_queue; "+
			"if the cluster is healthy, another transaction holds locks on outbox rows")
	case Errors{}.Answered(err):
		return err
	}
	return fmt.Errorf("node %s: %w", address, err)
}

// Explain adds the usual fix to an error as a hint, unless it has one.
func Explain(err error) error {
	if err == nil || outrider.Hint(err) != "" {
		return err
	}
	hint := ""
	switch code(err) {
	case codeNoTable, codeUnknown:
		hint = "the schema is missing or outdated: run `outrider migrate up`"
		if strings.Contains(err.Error(), "source' in") { // the column that migrate.Convert renames
			hint = "if the outbox was converted to the stream layout, open it again with mystore.OpenStream, as outrider run does by itself; `outrider migrate status` reports other causes"
		}
	case codeRefused, codeColumn:
		hint = "the user lacks a privilege: grant select, insert, update, delete, lock tables on the database; docs/guides/privileges.md lists the minimum grants"
	case codeAccess, codePassword:
		hint = "check the user and password in the DSN, and the hosts that the user may connect from; the account may also require TLS or a client certificate"
	case codeNoDatabase:
		hint = "the database does not exist: check its name in the DSN"
	case codeReadOnly, codeReadOnlyToo, codeReadOnlyDB:
		hint = "the server is read-only and may be a replica: use the DSN of the primary"
	case codeDiskFull, codeTableFull:
		hint = "the disk is full: free some space; no events are lost, and delivery resumes automatically"
	case codeServerFull, codeUserFull:
		hint = "the server has too many connections: raise max_connections or max_user_connections, or lower max_conns"
	case codeUserLimit:
		hint = "raise the user's limit with ALTER USER; if it is max_user_connections, you can also lower max_conns"
	case codeLockTimeout:
		hint = "another transaction holds locks on outbox rows: check information_schema.innodb_trx for long transactions"
	case codeNodeNotReady:
		hint = "this Galera node is joining, or has lost the majority of its cluster: check wsrep_cluster_status; delivery resumes automatically"
	case codeMemberNotOnline, codeMemberLeaving, codeMemberWaitFailed:
		hint = "this member is joining or leaving its group: check performance_schema.replication_group_members; delivery resumes automatically"
	case codeUnspecified:
		if sqldb.IsStrictModeRefusal(err) {
			hint = sqldb.StrictModeHint
		}
	case codeHostgroupLocked:
		hint = "ProxySQL routed a query away from the primary: add a query rule that sends all statements of this user to the writer hostgroup"
	default:
		if fromProxy(code(err)) {
			hint = "a proxy reported this error: check its log and its connection to the primary"
		}
	}
	if hint == "" {
		return err
	}
	return outrider.WithHint(err, hint)
}
