package dbcheck

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// CheckGalera returns a finding if the server is a node of a Galera cluster.
func (s Server) CheckGalera(ctx context.Context) ([]store.Finding, error) {
	if s.Dialect != outrider.MySQL {
		return nil, nil
	}
	topology, err := sqldb.ReadTopology(sqldb.New(s.DB, s.Dialect, sqldb.Options{}).With(ctx))
	if err != nil {
		return nil, err
	}
	return galeraFindings(topology), nil
}

func galeraFindings(topology sqldb.Topology) []store.Finding {
	switch {
	case !topology.IsGalera():
		return nil
	case topology.RefusesLocks():
		return []store.Finding{{Code: "topology-unsupported", Fix: sqldb.StrictModeHint,
			Message: "the server is a node of a Percona XtraDB Cluster with pxc_strict_mode = ENFORCING, which refuses the locks of migrations and relays"}}
	}
	return []store.Finding{{Code: "galera-cluster",
		Message: "the server is a node of a Galera cluster: if applications write on several nodes, a key's events can be reordered, and adding unrelated tasks can fail with error 1213",
		Fix:     "write and migrate on one node; otherwise update the aggregate's row before enqueueing, and repeat a transaction after error 1213"}}
}

func (s Server) mysqlRules(ctx context.Context) []Rule {
	status, isolation := "performance_schema.global_status", "@@global.transaction_isolation"
	if version, _ := s.Version(ctx); strings.HasPrefix(version, "MariaDB") { // the rules report an error
		status, isolation = "information_schema.global_status", "@@global.tx_isolation"
	}
	return []Rule{
		readOnlyRules[outrider.MySQL],
		{"binlog-format", `select 'binlog_format is STATEMENT, which rejects the relay''s READ COMMITTED transactions', 'set binlog_format = ROW'
			from dual where @@log_bin and @@binlog_format = 'STATEMENT'`},
		{"async-commit", `select 'InnoDB does not flush its log at commit, so a crash can lose committed events', 'set innodb_flush_log_at_trx_commit = 1'
			from dual where @@innodb_flush_log_at_trx_commit in (0, 2)`},
		{"isolation-level", `select 'the default isolation level is SERIALIZABLE, so other sessions that read the outbox can block the relay',
			'use READ COMMITTED or REPEATABLE READ in sessions that read the outbox' from dual where ` + isolation + ` = 'SERIALIZABLE'`},
		{"connections-low", fmt.Sprintf(`select concat(variable_value, ' of ', @@max_connections, ' connections are in use'),
			'raise max_connections, or reduce the clients'' pools'
			from %s where variable_name = 'Threads_connected' and variable_value > %f * @@max_connections`, status, s.Limits.ConnectionShare)},
		// The session's value is the account's limit if it has one, and otherwise the server's limit for each user.
		{"connections-low", fmt.Sprintf(`select concat(used, ' of ', @@max_user_connections, ' connections of user ', current_user(), ' are in use'),
			'raise MAX_USER_CONNECTIONS with ALTER USER, or lower max_conns and reduce the clients'' pools'
			from (select count(*) as used from information_schema.processlist
			      where user = (select user from information_schema.processlist where id = connection_id())) c
			where @@max_user_connections > 0 and used > %f * @@max_user_connections`, s.Limits.ConnectionShare)},
		// trx_started is in the server's time zone, whatever the session's is.
		{"old-transaction", fmt.Sprintf(`select concat('the transaction of connection ', id, ' has been open for ', age, ' seconds and prevents purge'),
			concat('end the transaction, or its connection: kill ', id)
			from (select trx_mysql_thread_id as id, timestampdiff(second, trx_started, convert_tz(utc_timestamp(), '+00:00', 'SYSTEM')) as age
			      from information_schema.innodb_trx) t
			where id <> 0 and age >= %f order by age desc limit 1`, s.Limits.TransactionAge.Seconds())},
	}
}

// MySQLTable returns the rules for a table. Their arguments are its schema, which can be
// empty, and its name.
func MySQLTable() []Rule {
	return []Rule{{notDurable, `select concat('the table uses the engine ', engine, ', so events are not committed or rolled back with their transaction'),
		concat('alter table ` + "`', table_schema, '`.`', table_name, '`" + ` engine = InnoDB')
		from information_schema.tables join information_schema.engines using (engine)
		where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? and transactions <> 'YES'`}}
}
