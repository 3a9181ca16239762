package dbcheck

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// CheckUnseenWrites reports rows that are in no backlog of table, because they are uncommitted or
// in another schema. It omits the schemas in configured. It is silent about whatever the role cannot
// read within a second, because other applications can deny access to their tables, or lock them.
func (s Server) CheckUnseenWrites(ctx context.Context, table string, configured []string) (findings []store.Finding) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(time.Second))
	defer cancel()
	if f, err := s.uncommittedWrites(ctx, table); err == nil {
		findings = append(findings, f)
	}
	if f, err := s.unservedTable(ctx, table, configured); err == nil {
		findings = append(findings, f)
	}
	return findings
}

// uncommittedWrites needs performance_schema on MySQL, because nothing else shows the tables of a transaction.
func (s Server) uncommittedWrites(ctx context.Context, table string) (store.Finding, error) {
	var id, seconds int64
	var client string
	schema, name := sqldb.SplitName(table)
	err, limit := sql.ErrNoRows, int64(s.Limits.UnseenWrites.Seconds())
	switch s.Dialect {
	case outrider.Postgres:
		err = s.DB.QueryRowContext(ctx, `
			select pid, concat('user ', a.usename, ', application_name ', quote_nullable(a.application_name)),
			       floor(extract(epoch from clock_timestamp() - a.state_change))::bigint
			from pg_stat_activity a join pg_locks l using (pid)
			where a.datname = current_database() and a.state = 'idle in transaction' and a.backend_xid is not null
			  and a.state_change < clock_timestamp() - $2::int * interval '1 s' and l.relation = to_regclass($1) and l.mode = 'RowExclusiveLock'
			order by a.state_change limit 1`, sqldb.For(s.Dialect).QuoteTable(table), limit).Scan(&id, &client, &seconds)
	case outrider.MySQL:
		err = s.DB.QueryRowContext(ctx, `
			select h.processlist_id, concat('user ', h.processlist_user, ', host ', h.processlist_host), h.processlist_time
			from performance_schema.metadata_locks k join performance_schema.threads h on h.thread_id = k.owner_thread_id
			where k.object_schema = coalesce(nullif(?, ''), database()) and k.object_name = ? and k.lock_type = 'SHARED_WRITE'
			  and h.processlist_command = 'Sleep' and h.processlist_time >= ?
			  and h.processlist_id in (select trx_mysql_thread_id from information_schema.innodb_trx where trx_rows_modified > 0)
			order by h.processlist_time desc limit 1`, schema, name, limit).Scan(&id, &client, &seconds)
	}
	return store.Finding{Code: "rows-uncommitted",
		Message: fmt.Sprintf("session %d (%s) has been idle for %s with uncommitted, invisible writes to %s",
			id, client, words.Age(time.Duration(seconds)*time.Second), table),
		Fix: "have it commit, or end it and repeat its work: " + EndSession(s.Dialect, id)}, err
}

// leaseTables has, for each of Outrider's own tables, the one to which its first relay or worker adds a row.
var leaseTables = map[string]string{"outbox_events": "outbox_leases", "outbox_tasks": "outbox_task_leases"}

// unservedTable finds the same table in another PostgreSQL schema, if it has never been served and has
// received rows since table last did. It omits the outboxes that capture fills, such as those of copies.
func (s Server) unservedTable(ctx context.Context, table string, configured []string) (store.Finding, error) {
	leases := leaseTables[table]
	if s.Dialect != outrider.Postgres || leases == "" {
		return store.Finding{}, sql.ErrNoRows
	}
	schemas, err := s.unservedSchemas(ctx, table, leases)
	for _, schema := range slices.DeleteFunc(schemas, func(name string) bool { return slices.Contains(configured, name) }) {
		var seconds int64
		quoted := sqldb.For(s.Dialect).Quote(schema)
		if s.DB.QueryRowContext(ctx, fmt.Sprintf(`
			select floor(extract(epoch from clock_timestamp() - theirs.created_at))::bigint
			from (select created_at from %[1]s.%[2]s order by id desc limit 1) theirs
			where not exists (select from %[1]s.%[3]s)
			  and coalesce((select created_at from %[2]s order by id desc limit 1), '-infinity') < least(theirs.created_at, now() - $1::int * interval '1 s')
			  and (select created_at from %[1]s.%[2]s order by id limit 1) < now() - $1::int * interval '1 s'`, quoted, table, leases),
			int64(s.Limits.UnseenWrites.Seconds())).Scan(&seconds) == nil {
			return store.Finding{Code: "table-unserved",
				Message: fmt.Sprintf("no relay or worker has ever served %s.%s, which got a row %s ago, while this table got none",
					schema, table, words.Age(time.Duration(seconds)*time.Second)),
				Fix: "if its rows belong here, correct the application's schema, and serve " + schema + " as another source"}, nil
		}
	}
	return store.Finding{}, errors.Join(err, sql.ErrNoRows)
}

// unservedSchemas returns the other schemas with table and with empty leases, if this one has both tables too.
func (s Server) unservedSchemas(ctx context.Context, table, leases string) (schemas []string, err error) {
	rows, err := s.DB.QueryContext(ctx, `
		with outboxes as materialized (
			select t.oid, l.oid as leases, n.nspname from pg_class t
			join pg_class l on l.relnamespace = t.relnamespace and l.relname = $2 join pg_namespace n on n.oid = t.relnamespace
			where t.relname = $1 and has_schema_privilege(n.oid, 'usage') and has_table_privilege(t.oid, 'select')
			  and not exists (select from pg_class c where c.relnamespace = t.relnamespace and c.relname = 'outbox_capture'))
		select nspname from outboxes
		where oid <> to_regclass($1::text) and to_regclass($1::text) in (select oid from outboxes) and pg_relation_size(leases) = 0
		order by nspname limit 20`, table, leases)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var schema string
		if err := rows.Scan(&schema); err != nil {
			return nil, err
		}
		schemas = append(schemas, schema)
	}
	return schemas, rows.Err()
}
