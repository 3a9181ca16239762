package myorder

import (
	"database/sql"
	"errors"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A server is the configuration of the database server, as far as the order depends on it.
type server struct {
	database  string
	mariaDB   bool
	readOnly  bool
	variables sqldb.Topology
}

func readServer(q sqldb.Querier) (s server, err error) {
	var version, readOnly string
	if err := q.Row([]any{&s.database, &version, &readOnly}, `select database(), version(), @@global.read_only`); err != nil {
		return s, err
	}
	s.mariaDB, s.readOnly = strings.Contains(version, "MariaDB"), readOnly != "0" && readOnly != "OFF"
	s.variables, err = sqldb.ReadTopology(q)
	s.readOnly = s.readOnly || s.variables["innodb_read_only"] == "ON"
	return s, err
}

func (s server) inGroup() bool { return s.variables.InGroup() }

// checkTopology refuses clusters in which several servers allocate IDs. No server of such a cluster
// can tell that a gap will stay empty.
func (s server) checkTopology() error {
	const otherwise = "use the row layout, which serves one destination"
	switch {
	case s.variables.IsGalera():
		return outrider.WithHint(errors.New("the stream layout does not support Galera clusters, because every node can insert events"), otherwise)
	case s.variables.InMultiPrimaryGroup():
		return outrider.WithHint(errors.New("the stream layout does not support multi-primary Group Replication, because every member can insert events"),
			"switch the group to single-primary mode, or "+otherwise)
	}
	return nil
}

var errReadOnly = outrider.WithHint(errors.New("the server is read-only, so it is not the one on which events are inserted"),
	"connect the relay to the primary, without a proxy that sends queries to replicas")

// CheckServer reports whether the stream layout can work on a server and its cluster. It needs no tables.
func CheckServer(q sqldb.Querier) error {
	s, err := readServer(q)
	if err != nil {
		return err
	}
	return s.checkTopology()
}

// ErrNoProcess reports that the PROCESS privilege is not in effect for a connection.
var ErrNoProcess = outrider.WithHint(errors.New("the database user lacks the PROCESS privilege, so the relay cannot close the gaps that rollbacks leave in the row IDs"),
	"run GRANT PROCESS ON *.* TO the relay's user, or make the role that has the privilege a default role")

// CheckProcess returns ErrNoProcess unless the PROCESS privilege is in effect for the connections of q.
func CheckProcess(q sqldb.Querier) error {
	_, err := readActivity(q)
	return err
}

// An activity is what the other sessions of the server are doing.
type activity struct {
	// running has the IDs of the connections that may be executing a statement.
	running map[int64]bool
	// replicating reports that the server has replication threads. foreign reports that one of them
	// is not an idle thread of Group Replication: it applies changes, or receives them from a source.
	replicating, foreign bool
}

// readActivity also reads a table that requires PROCESS, because without the privilege the process
// list omits other users without an error.
func readActivity(q sqldb.Querier) (activity, error) {
	a, privileged := activity{running: map[int64]bool{}}, false
	err := q.Rows(func(r *sql.Rows) error {
		var id int64
		var user, command, state string
		if err := r.Scan(&id, &user, &command, &state); err != nil {
			return err
		}
		if command == "" && id < 0 {
			privileged = true
		} else {
			a.add(id, user, command, state)
		}
		return nil
	}, `select cast(id as signed), user, command,
			if(info = 'Group replication applier module', info, coalesce(state, '')) from information_schema.processlist
			where id <> connection_id() and (command <> 'Sleep' or user = 'system user')
		union all (select -1, '', '', '' from information_schema.innodb_cmp limit 1)`)
	if IsUnconvertible(err) {
		return showActivity(q, err)
	}
	if sqldb.IsMySQLError(err, codeAccessDenied) || err == nil && !privileged {
		return a, ErrNoProcess
	}
	return a, err
}

// IsUnconvertible reports that MySQL could not fill information_schema.processlist or innodb_trx.
// MySQL 9 fails while the text of any running statement has binary data or a four-byte character.
func IsUnconvertible(err error) bool { return sqldb.IsMySQLError(err, codeUnconvertible) }

// showActivity is readActivity with SHOW PROCESSLIST, which does not convert the statements. It
// returns cause if the server takes that list from the Performance Schema, which can omit threads.
func showActivity(q sqldb.Querier, cause error) (activity, error) {
	a := activity{running: map[int64]bool{}}
	var mayOmit bool
	err := q.Row([]any{&mayOmit, new(int64)}, `select @@performance_schema_show_processlist, count(*) from information_schema.innodb_cmp`)
	switch {
	case sqldb.IsMySQLError(err, codeAccessDenied):
		return a, ErrNoProcess
	case err != nil:
		return a, err
	case mayOmit:
		return a, outrider.WithHint(cause, "set performance_schema_show_processlist = OFF")
	}
	const statement, groupApplier = "show processlist", "Group replication applier module"
	err = q.Rows(func(r *sql.Rows) error {
		var id int64
		var user, command string
		var state, info sql.NullString
		if err := scanNamed(r, map[string]any{"id": &id, "user": &user, "command": &command, "state": &state, "info": &info}); err != nil {
			return err
		}
		if info.String == groupApplier {
			state = info
		}
		if info.String != statement && (command != "Sleep" || user == "system user") {
			a.add(id, user, command, state.String)
		}
		return nil
	}, statement)
	return a, err
}

func (a *activity) add(id int64, user, command, state string) {
	switch {
	case command == "Daemon" || strings.HasPrefix(command, "Binlog Dump"):
	case user == "system user":
		a.replicating = true
		a.foreign = a.foreign || !isIdleGroupThread(strings.ToLower(state))
	default:
		a.running[id] = true
	}
}

func isIdleGroupThread(state string) bool {
	for _, idle := range []string{"has read all relay log", "waiting for an event from coordinator", "group replication applier module"} {
		if strings.Contains(state, idle) {
			return true
		}
	}
	return false
}

// tableUnused reports whether no statement had outbox_events open at some moment during the call.
func (s server) tableUnused(t *sqldb.Tx) (unused bool, err error) {
	err = t.Rows(func(r *sql.Rows) error {
		var database, table string
		var users int
		if err := scanNamed(r, map[string]any{"database": &database, "table": &table, "in_use": &users}); err != nil {
			return err
		}
		if database == s.database && table == "outbox_events" {
			unused = users == 0
		}
		return nil
	}, `show open tables from `+sqldb.Verbatim(t.Quote(s.database))+` like 'outbox_events'`)
	return unused, err
}

// Error numbers of the server.
const (
	codeAccessDenied    = 1227
	codeFailedAssertion = 1242 // see sqldb.Batch
	codeNoWait          = 3572
	codeUnconvertible   = 3854
)
