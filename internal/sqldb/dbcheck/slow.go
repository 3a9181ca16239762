package dbcheck

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	// PostgresOwn is true if the row a of pg_stat_activity has Outrider's application_name.
	PostgresOwn = `a.application_name in ('outrider', nullif(current_setting('application_name'), ''))`

	// PostgresUpdating is true if that session runs an update, and waits neither for a lock nor for its process.
	PostgresUpdating = `coalesce(` + PostgresOwn + ` and a.state = 'active' and a.query ~ 'update .* set '
		and coalesce(a.wait_event_type, '') not in ('Lock', 'Client'), false)`

	// MySQLUpdating is the same for the rows t of innodb_trx and p of processlist. Its argument is a table's name.
	// Outrider's update has an index hint. While MySQL shows a trigger's statement instead, only the user is evidence.
	MySQLUpdating = `coalesce(t.trx_state = 'RUNNING' and t.trx_isolation_level = 'READ COMMITTED' and t.trx_tables_in_use > 0 and t.trx_rows_modified > 0
		and if(instr(p.info, ?), p.info like '%force index (primary) set %', p.info is not null and p.user = substring_index(user(), '@', 1)), false)`

	// SlowUpdatesFix is the advice for slow updates of a table.
	SlowUpdatesFix = "check the table's triggers and indexes, and the database's load"
)

// A transaction is reported when it is slowSeconds old. A younger one is polled until then, or until it ends.
const (
	slowSeconds = 2
	slowRecheck = 200 * time.Millisecond
)

// CheckSlowUpdates reports a session of Outrider that has been updating rows of table for seconds.
// Seeing it requires pg_read_all_stats for other roles, or PROCESS.
func (s Server) CheckSlowUpdates(ctx context.Context, table string) ([]store.Finding, error) {
	u, err := s.oldestUpdate(ctx, table)
	for first := u.transaction; err == nil && u.seconds < slowSeconds; u, err = s.oldestUpdate(ctx, table) {
		if u.transaction != first || u.seconds < 0 || !ctxtime.Sleep(ctx, slowRecheck) {
			return nil, nil
		}
	}
	if errors.Is(err, sql.ErrNoRows) || sqldb.IsDenied(err) || sqldb.IsMySQLError(err, codeUnconvertible) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the running updates: %w", err)
	}
	return []store.Finding{{Code: "updates-slow", Fix: SlowUpdatesFix, Message: fmt.Sprintf(
		"updates of table %s are slow: session %d (%s), probably Outrider's, has been working for %ds", table, u.session, u.client, u.seconds)}}, nil
}

// runningUpdate is a transaction of Outrider that is updating rows.
type runningUpdate struct {
	session, seconds    int64
	client, transaction string
}

func (s Server) oldestUpdate(ctx context.Context, table string) (u runningUpdate, err error) {
	_, name := sqldb.SplitName(table)
	err = sql.ErrNoRows
	switch s.Dialect {
	case outrider.Postgres:
		err = s.DB.QueryRowContext(ctx, `
			select pid, l.virtualtransaction, concat('user ', a.usename, ', application_name ', quote_nullable(a.application_name)),
			       floor(extract(epoch from clock_timestamp() - a.xact_start))::bigint
			from pg_stat_activity a join pg_locks l using (pid) join pg_class c on c.oid = l.relation
			where a.datname = current_database() and l.mode = 'RowExclusiveLock' and coalesce(c.oid = to_regclass($1), c.relname = $2)
			  and `+PostgresUpdating+` order by a.xact_start limit 1`,
			sqldb.For(s.Dialect).QuoteTable(table), name).Scan(&u.session, &u.transaction, &u.client, &u.seconds)
	case outrider.MySQL:
		err = s.DB.QueryRowContext(ctx, `
			select p.id, t.trx_id, concat('user ', p.user, ', host ', p.host),
			       timestampdiff(second, t.trx_started, convert_tz(utc_timestamp(), '+00:00', 'SYSTEM')) as seconds
			from information_schema.innodb_trx t join information_schema.processlist p on p.id = t.trx_mysql_thread_id
			where p.db = database() and `+MySQLUpdating+` order by seconds desc limit 1`,
			name).Scan(&u.session, &u.transaction, &u.client, &u.seconds)
	}
	return u, err
}
