package dbcheck

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// lock is a lasting lock on a table or one of its rows.
type lock struct {
	subject     string
	blocksReads bool
	seconds     int64 // of the longest wait for it
	session     int64 // 0: unknown
	client      string
}

// CheckLocks returns an Obstacle if a lasting lock delays the use of table or one of Outrider's
// own tables. Any other error means that the check failed.
func (s Server) CheckLocks(ctx context.Context, table string) error {
	var l lock
	err, unknown := sql.ErrNoRows, "look for it in pg_prepared_xacts"
	switch s.Dialect {
	case outrider.Postgres:
		l, err = s.postgresLock(ctx, table)
	case outrider.MySQL:
		unknown = "look for LOCK TABLES, ALTER TABLE, a backup or an old transaction in SHOW FULL PROCESSLIST"
		l, err = s.mysqlLock(ctx, table)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the locks: %w", err)
	}
	holder, fix := "a session that this role cannot identify", "end that session; "+unknown
	if l.session != 0 {
		holder, fix = fmt.Sprintf("session %d (%s)", l.session, l.client), s.endSession(l.session)
	}
	message := fmt.Sprintf("%s is locked by %s; statements have waited for %v", l.subject, holder, time.Duration(l.seconds)*time.Second)
	return outrider.WithHint(&Obstacle{TableLocked, message, l.blocksReads}, fix)
}

// postgresLock needs no privileges. A request that is still waiting blocks later ones too, so it is
// attributed to the session for which it waits. A session holds a tuple lock while it waits for a row.
// A relay repeats a statement that times out, so any wait for an abandoned transaction counts.
func (s Server) postgresLock(ctx context.Context, table string) (l lock, err error) {
	_, name := sqldb.SplitName(table) // an adopted table need not be in this connection's search path
	err = s.DB.QueryRowContext(ctx, `
		select case locktype when 'tuple' then 'a row of ' else '' end || 'table ' || relation::regclass, blocks_reads, seconds, coalesce(pid, 0), client
		from (select l.locktype, l.relation, a.pid, l.locktype = 'relation' and l.mode = 'AccessExclusiveLock' as blocks_reads,
		             concat('user ', a.usename, ', application_name ', quote_nullable(a.application_name),
		                    to_char(a.xact_start at time zone 'UTC', '", in a transaction since "YYYY-MM-DD"T"HH24:MI:SS"Z"')) as client,
		             a.state like 'idle in%' and a.state_change < clock_timestamp() - interval '5 s' as abandoned,
		             floor(extract(epoch from clock_timestamp() - (select min(w.waitstart) from pg_locks w
		                   where w.pid = l.pid or l.locktype = 'relation' and w.database = l.database and w.relation = l.relation)))::bigint as seconds
		      from pg_locks l
		      join pg_class c on c.oid = l.relation and c.relkind in ('r', 'p')
		      left join pg_stat_activity a on a.pid = case when l.granted and l.locktype = 'relation' then l.pid else (pg_blocking_pids(l.pid))[1] end
		      where l.database = (select oid from pg_database where datname = current_database())
		        and (c.oid = to_regclass($1) or to_regclass($1) is null and c.relname = $2 or c.relname like 'outbox\_%' and pg_table_is_visible(c.oid))
		        and (l.locktype = 'tuple' and l.granted and not `+PostgresUpdating+`
		             or l.locktype <> 'tuple' and l.mode in ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock'))) x
		where seconds >= case when abandoned then 0 when blocks_reads then 1 else 3 end order by blocks_reads desc, seconds desc limit 1`,
		sqldb.For(s.Dialect).QuoteTable(table), name).Scan(&l.subject, &l.blocksReads, &l.seconds, &l.session, &l.client)
	return l, err
}

// mysqlTableWaits matches the states of a statement that waits for a table, or for a lock on all
// tables. It omits other waits, such as the brief one for the cache of privileges during a GRANT.
const mysqlTableWaits = `^Waiting for (table metadata|table level|schema metadata|global read|commit|backup) lock`

// mysqlLock starts from a waiting statement, because every user can see its own. The holder is
// known only with SELECT on performance_schema. A read must have a time of 2 to have lasted a second,
// because the process list can show 1 for a statement that has just begun.
func (s Server) mysqlLock(ctx context.Context, table string) (l lock, err error) {
	_, name := sqldb.SplitName(table)
	ours := `outbox_\w+|` + regexp.QuoteMeta(name)
	var waiter int64
	var statement string
	err = s.DB.QueryRowContext(ctx, `select id, time, info, info regexp '^\\s*(select|with)' as is_read from information_schema.processlist
		where db = database() and state regexp ? and info regexp ? having time >= if(is_read, 2, 3) order by is_read desc, time desc limit 1`,
		mysqlTableWaits, ours).Scan(&waiter, &l.seconds, &statement, &l.blocksReads)
	if err != nil {
		return l, err
	}
	if !strings.Contains(statement, name) {
		name = regexp.MustCompile(`(?i)` + ours).FindString(statement)
	}
	l.subject = "table " + name + ", or another that is used with it,"
	_ = s.DB.QueryRowContext(ctx, `select concat('table ', h.object_name), t.processlist_id, concat('user ', t.processlist_user)
		from performance_schema.threads waiter
		join performance_schema.metadata_locks w on w.owner_thread_id = waiter.thread_id and w.lock_status = 'PENDING'
		join performance_schema.metadata_locks h on h.object_schema = w.object_schema and h.object_name = w.object_name and h.lock_status = 'GRANTED'
		join performance_schema.threads t on t.thread_id = h.owner_thread_id and coalesce(t.processlist_state, '') not like 'Waiting for %lock'
		where waiter.processlist_id = ? order by t.processlist_time desc limit 1`, waiter).Scan(&l.subject, &l.session, &l.client) // else the holder is unknown
	return l, nil
}
