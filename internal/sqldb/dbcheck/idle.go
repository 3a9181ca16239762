package dbcheck

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// idleSeconds is the time from which an idle transaction is reported.
const idleSeconds = 5

// codeUnconvertible is MySQL 9's error for its lists of sessions while any statement has binary data.
const codeUnconvertible = 3854

// Delay is what the caller knows about the work of a table. MySQL does not show which tables a
// transaction has locked, so the check needs it as further evidence.
type Delay int

const (
	// OnTime means that no row is late.
	OnTime Delay = iota
	// Late means that rows are late, which has many causes.
	Late
	// Stalled means that a lock is a likely cause, as for a lease that is not taken over.
	Stalled
)

// CheckIdleTransactions reports an idle session whose transaction has locked rows of table or of
// Outrider's own tables. Such a lock need not have a waiter, because claims skip locked rows. Inserts
// of events and tasks do not count. Seeing the session requires pg_read_all_stats for other roles, or PROCESS.
func (s Server) CheckIdleTransactions(ctx context.Context, table string, delay Delay) ([]store.Finding, error) {
	f, err := store.Finding{}, sql.ErrNoRows
	switch s.Dialect {
	case outrider.Postgres:
		f, err = s.postgresIdleTransaction(ctx, table)
	case outrider.MySQL:
		if f, err = s.mysqlIdleTransaction(ctx, table, delay); sqldb.IsDenied(err) {
			f, err = s.mysqlWaiter(ctx)
		}
	}
	if errors.Is(err, sql.ErrNoRows) || sqldb.IsMySQLError(err, codeUnconvertible) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the idle transactions: %w", err)
	}
	f.Code = "old-transaction"
	return []store.Finding{f}, nil
}

const endsByItself = "if the session is Outrider's own, the server ends it within a minute"

// endSession returns the fix for a session that holds a lock.
func (s Server) endSession(id int64) string {
	return "let its transaction finish, or end the session with SQL: " + EndSession(s.Dialect, id) + "; " + endsByItself
}

// EndSession returns the statement that ends a session.
func EndSession(d outrider.Dialect, id int64) string {
	if d == outrider.Postgres {
		return fmt.Sprintf("select pg_terminate_backend(%d)", id)
	}
	return fmt.Sprintf("kill %d", id)
}

// postgresIdleTransaction tells INSERT from UPDATE and DELETE by the locks on indexes, which only the
// latter keep. An insert counts in a table to which only Outrider writes, because it blocks duplicates.
func (s Server) postgresIdleTransaction(ctx context.Context, table string) (store.Finding, error) {
	var id, seconds int64
	var client, held string
	_, name := sqldb.SplitName(table)
	err := s.DB.QueryRowContext(ctx, `
		select pid, concat('user ', a.usename, ', application_name ', quote_nullable(a.application_name)),
		       floor(extract(epoch from clock_timestamp() - a.state_change))::bigint,
		       coalesce('has locked or written rows of ' || c.oid::regclass, 'holds an advisory lock')
		from pg_stat_activity a
		join pg_locks l using (pid)
		left join pg_index i on i.indexrelid = l.relation
		left join pg_class c on c.oid = coalesce(pg_partition_root(coalesce(i.indrelid, l.relation)), i.indrelid, l.relation) and c.relkind in ('r', 'p')
		cross join lateral (select coalesce(c.oid = to_regclass($1), c.relname = $2) as is_source) x
		where a.datname = current_database() and a.state = 'idle in transaction' and a.state_change < clock_timestamp() - $3::int * interval '1 s'
		  and (l.locktype = 'advisory' and a.application_name = 'outrider'
		       or (is_source or c.relname like 'outbox\_%' and pg_table_is_visible(c.oid)) and l.mode <> 'AccessShareLock'
		          and (l.mode <> 'RowExclusiveLock' or i.indrelid is not null
		               or not is_source and c.relname ~ '^outbox_(\w+_)?(leases|relays|rates|sources?|exceptions|cleanup_\w+|operation\w+)$'))
		order by a.state_change, c.relname limit 1`,
		sqldb.For(s.Dialect).QuoteTable(table), name, idleSeconds).Scan(&id, &client, &seconds, &held)
	return store.Finding{Fix: s.endSession(id),
		Message: fmt.Sprintf("session %d (%s) has been idle for %ds in a transaction that %s; work that needs its locks waits", id, client, seconds, held)}, err
}

// mysqlIdleTransaction has only the numbers of locked and changed rows. An inserted row counts as locked
// once a claim has skipped it, so only a surplus of locks shows that a transaction has done more than
// insert. A session resembles Outrider's if it has this connection's user, and READ COMMITTED.
func (s Server) mysqlIdleTransaction(ctx context.Context, table string, delay Delay) (store.Finding, error) {
	var id, seconds int64
	var client string
	_, name := sqldb.SplitName(table)
	err := s.DB.QueryRowContext(ctx, `
		with sessions as (
			select p.id, p.user, p.host, p.time, p.command, t.trx_state, t.trx_query, t.trx_rows_locked,
			       t.trx_rows_locked > t.trx_rows_modified as surplus,
			       t.trx_isolation_level = 'READ COMMITTED' and p.user = substring_index(user(), '@', 1) as alike
			from information_schema.innodb_trx t join information_schema.processlist p on p.id = t.trx_mysql_thread_id where p.db = database())
		select id, concat('user ', user, ', host ', host), time from sessions
		where command = 'Sleep' and time >= ? and trx_rows_locked > 0 and (? or surplus and (? or alike)
			or exists (select 1 from sessions w where w.trx_state = 'LOCK WAIT' and w.alike and w.trx_query regexp ?))
		order by alike desc, surplus desc, time desc limit 1`,
		idleSeconds, delay == Stalled, delay == Late, `outbox_|`+regexp.QuoteMeta(name)).Scan(&id, &client, &seconds)
	return store.Finding{Fix: s.endSession(id), Message: fmt.Sprintf(
		"session %d (%s) has been idle for %ds in a transaction that has locked rows in this database; work waits if Outrider needs those rows", id, client, seconds)}, err
}

// mysqlWaiter is for a user without PROCESS, who sees only its own statements. Those that change the
// small tables of Outrider's state are slow only if they wait for a lock.
func (s Server) mysqlWaiter(ctx context.Context) (store.Finding, error) {
	const stateTable = `outbox_(\w+_)?(leases|relays|rates|sources|cleanup_jobs|operations|audit_head)\b`
	var statement string
	var seconds int64
	err := s.DB.QueryRowContext(ctx, `select info, time from information_schema.processlist
		where db = database() and time >= 2 and info regexp ? and info regexp '\\b(update|insert|delete)\\b' order by time desc limit 1`,
		stateTable).Scan(&statement, &seconds)
	return store.Finding{Fix: "to see the session, run this command as a user with the PROCESS privilege; " + endsByItself,
		Message: fmt.Sprintf("a statement on table %s has run for %ds, probably because a transaction has locked its rows; this user cannot see transactions",
			regexp.MustCompile(`(?i)`+stateTable).FindString(statement), seconds)}, err
}
