package dbcheck

import (
	"fmt"

	"github.com/outrider-dev/outrider"
)

func postgresRules(l Limits) []Rule {
	return []Rule{
		readOnlyRules[outrider.Postgres],
		{"fsync-off", `select 'fsync is off, so a power failure can corrupt the database', 'set fsync = on'
			where current_setting('fsync') = 'off'`},
		{"async-commit", `select 'synchronous_commit is off, so a crash can lose committed events',
			'set synchronous_commit = on for the roles that enqueue events'
			where current_setting('synchronous_commit') = 'off'`},
		{"isolation-level", `select 'the default isolation level is ' || level || '; relays are not affected, but inbox and task transactions can fail to serialize',
			'retry transactions after SQLSTATE 40001, or use read committed'
			from current_setting('default_transaction_isolation') level where level in ('repeatable read', 'serializable')`},
		{"connections-low", fmt.Sprintf(`select used || ' of ' || most || ' connections are in use', 'raise max_connections, or reduce the clients'' pools'
			from (select sum(numbackends) as used, current_setting('max_connections')::int as most from pg_stat_database) c
			where used > %f * most`, l.ConnectionShare)},
		// Neither limit applies to a superuser.
		{"connections-low", fmt.Sprintf(`select used || ' of ' || most || ' connections of ' || what || ' are in use',
			'raise the limit with ALTER ' || what || ' CONNECTION LIMIT, or lower max_conns and reduce the clients'' pools'
			from (select 'role ' || quote_ident(rolname) as what, rolconnlimit as most, (select count(*) from pg_stat_activity where usesysid = r.oid) as used
			      from pg_roles r where rolname = session_user
			      union all
			      select 'database ' || quote_ident(datname), datconnlimit, (select count(*) from pg_stat_activity where datid = d.oid and usesysid is not null)
			      from pg_database d where datname = current_database()) c
			where most > 0 and used > %f * most and current_setting('is_superuser') = 'off' limit 1`, l.ConnectionShare)},
		{"old-transaction", fmt.Sprintf(`select what || ' has been open for ' || date_trunc('second', clock_timestamp() - since) || ' and prevents vacuum', fix
			from (select 'the transaction of pid ' || pid || ' (application_name ' || quote_nullable(application_name) || ')' as what, xact_start as since,
			             'end the transaction, or its session: select pg_terminate_backend(' || pid || ')' as fix
			      from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()
			       and (backend_xmin is not null or backend_xid is not null) and backend_type <> 'autovacuum worker'
			      union all
			      select 'the prepared transaction ' || quote_literal(gid), prepared, 'end it with COMMIT PREPARED or ROLLBACK PREPARED'
			      from pg_prepared_xacts where database = current_database()) x
			where since < clock_timestamp() - interval '%f seconds' order by since limit 1`, l.TransactionAge.Seconds())},
		{"slot-lag", fmt.Sprintf(`select 'replication slot ' || slot_name || ' retains ' || pg_size_pretty(lag) || ' of WAL'
			       || coalesce(', and is invalidated after another ' || pg_size_pretty(safe_wal_size), ', which can fill the disk'),
			       'restart its consumer or, if the slot is unused: select pg_drop_replication_slot(' || quote_literal(slot_name) || ')'
			from (select *, case when not pg_is_in_recovery() then pg_current_wal_lsn() - restart_lsn end as lag from pg_replication_slots) s
			where lag > %d or lag > 4 * safe_wal_size order by lag desc limit 1`, l.LogBytes)},
	}
}

// PostgresTable returns the rules for a table and its partitions. name is the placeholder
// or literal for the table's name. The fixes name the schema, because the operator's search path can differ.
func PostgresTable(name string) []Rule {
	tables := `with tables as (select c.*, (pg_identify_object('pg_class'::regclass, c.oid, 0)).identity as qualified
		from pg_class c, to_regclass(` + name + `) root
		where c.oid = root or c.oid in (select inhrelid from pg_inherits where inhparent = root)) `
	return []Rule{
		{notDurable, tables + `select 'table ' || oid::regclass || ' is unlogged, so a crash empties it', 'alter table ' || qualified || ' set logged'
			from tables where relpersistence = 'u' and relkind = 'r' limit 1`},
		{"autovacuum-off", tables + `select 'autovacuum is off for table ' || oid::regclass || ', so dead rows accumulate',
			'set autovacuum = on, and run: alter table ' || qualified || ' reset (autovacuum_enabled)'
			from tables where relkind = 'r' and (current_setting('autovacuum') = 'off'
				or not (select option_value::boolean from pg_options_to_table(reloptions) where option_name = 'autovacuum_enabled')) limit 1`},
		{"index-invalid", tables + `select 'index ' || indexrelid::regclass || ' is invalid, so queries cannot use it',
			'unless it is still being built, drop it or run: reindex index concurrently ' || (pg_identify_object('pg_class'::regclass, indexrelid, 0)).identity
			from tables t join pg_index on indrelid = t.oid where not indisvalid limit 1`},
		{"partition-default", tables + `select 'the DEFAULT partition ' || oid::regclass || ' prevents DETACH CONCURRENTLY and is scanned for each new partition',
			'move its rows to range partitions, then drop it'
			from tables where pg_get_expr(relpartbound, oid) = 'DEFAULT'`},
	}
}

// PostgresSize returns a query for the estimated rows and the bytes of a table, which are 0
// if it has been dropped. name is as for PostgresTable.
func PostgresSize(name string) string {
	return `select coalesce(pg_stat_get_live_tuples(t), 0), coalesce(pg_total_relation_size(t), 0) from to_regclass(` + name + `) t`
}
