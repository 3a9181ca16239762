package query

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// A lock is reported if its transaction is lockSeconds old, and it is still held after lockRecheck.
// The second condition excludes claims if the role cannot see the transaction.
const (
	lockSeconds = "2"
	lockRecheck = 500 * time.Millisecond
)

// CheckRowLocks implements store.RowStore.
func (in *Inspector) CheckRowLocks(ctx context.Context) ([]store.Finding, error) {
	o := in.o
	if o.Kind() == outrider.SQLite || o.Delivered == mapping.ByNote { // delivery locks no row of the table
		return nil, nil
	}
	ctx, cancel := in.limit(ctx, false)
	defer cancel()
	from, args, err := firstPending(ctx, o)
	if err != nil {
		return nil, in.wrap("find locked rows", err)
	}
	found, err := in.checkLocksOf(ctx, "pending", o.Where.Pending, from, args...)
	if err != nil || len(found) > 0 || !o.MarksClaims() || o.ClaimedAt == "" {
		return found, err
	}
	// Renewals skip locked rows too.
	located, err := in.survey.Scans.Locate(ctx, tablecheck.Recent)
	if err != nil {
		return nil, in.wrap("find locked rows", err)
	}
	old := located.Claimed().And(o.Where.Owned + ` and ` + o.Times.Compare(o.ClaimedAt, `<=`, -o.StuckAfter/2))
	return in.checkLocksOf(ctx, "claimed", o.Where.Claimed, old.From()+` limit ?`, old.With(store.DiagnosisSample)...)
}

// checkLocksOf examines the rows that from selects. They are in a state that has a name and a condition.
func (in *Inspector) checkLocksOf(ctx context.Context, name, condition, from string, args ...any) ([]store.Finding, error) {
	o := in.o
	locks := rowLocks{o.Mapping, o.DB.With(ctx), condition}
	keys, err := o.Keys.Select(locks.q, from, args...)
	if err == nil {
		keys, err = locks.lockedAmong(keys)
	}
	if err != nil || len(keys) == 0 {
		return nil, in.wrap("find locked rows", err)
	}
	if holder, _, err := locks.holder(keys[0]); err != nil || holder == "" || !ctxtime.Sleep(ctx, lockRecheck) {
		return nil, in.wrap("find the holder of a lock", err)
	}
	if keys, err = locks.lockedAmong(keys); err != nil || len(keys) == 0 {
		return nil, in.wrap("find locked rows", err)
	}
	holder, fix, err := locks.holder(keys[0]) // a relay may have been between two updates
	if err != nil || holder == "" {
		return nil, in.wrap("find the holder of a lock", err)
	}
	return []store.Finding{{Code: "old-transaction", Fix: fix,
		Message: fmt.Sprintf("%s has locked %s rows of table %s, including row %s", holder, name, o.Name, o.Keys.RowID(keys[0]))}}, nil
}

// rowLocks finds the locks that claims skip. Such a lock has no waiter.
type rowLocks struct {
	m     *mapping.Mapping
	q     sqldb.Querier
	state string // the condition for the rows of interest
}

// postgresHolders continues a query with the sessions whose transactions are old, or of unknown age.
// It omits Outrider's running updates.
const postgresHolders = ` from pg_locks l join pg_stat_activity a using (pid) where l.locktype = 'transactionid' and l.mode = 'ExclusiveLock'
	and coalesce(a.xact_start < clock_timestamp() - interval '` + lockSeconds + ` s', true) and not ` + dbcheck.PostgresUpdating

// lockedAmong returns those of some rows that are still in the state, and locked. PostgreSQL records the
// holder in the row. MySQL shows a lock only to a statement that requests it.
func (l rowLocks) lockedAmong(keys []mapping.SortKey) ([]mapping.SortKey, error) {
	m := l.m
	if m.Kind() == outrider.Postgres {
		return m.Keys.Filter(l.q, keys, l.state+` and xmax in (select l.transactionid`+postgresHolders+`)`, ``)
	}
	free, err := m.Keys.Filter(l.q, keys, `1 = 1`, m.SkipLocked())
	if err != nil {
		return nil, err
	}
	return m.Keys.Filter(l.q, mapping.Without(keys, free), l.state, ``)
}

// holder describes the session that has locked a row, and the fix. Both are empty if no transaction is old enough,
// or if it is a running update of Outrider.
func (l rowLocks) holder(key mapping.SortKey) (holder, fix string, err error) {
	var id, candidates int64
	var client string
	var updating, mayBeUpdating bool
	const unseen = "if it is a relay or worker, updates are slow: " + dbcheck.SlowUpdatesFix + "; otherwise "
	if m := l.m; m.Kind() == outrider.Postgres {
		in, args := m.Keys.In([]mapping.SortKey{key})
		err = l.q.Row([]any{&id, &client, &mayBeUpdating}, `select pid, concat('user ', a.usename, ', application_name ', quote_nullable(a.application_name)),
			coalesce(a.state is null and `+dbcheck.PostgresOwn+`, false)`+
			postgresHolders+` and l.transactionid = (select xmax from `+m.ByID+` where `+in+`)`, args...)
	} else {
		err = l.mysqlHolder(&id, &client, &candidates, &updating)
	}
	switch {
	case errors.Is(err, sql.ErrNoRows), updating:
		return "", "", nil
	case sqldb.IsDenied(err):
		return "a session that this user cannot see", unseen + "end its transaction; to see the session, run this command as a user with the PROCESS privilege", nil
	case mayBeUpdating:
		fix = unseen
	case candidates > 1:
		holder = "probably "
	}
	return fmt.Sprintf("%ssession %d (%s)", holder, id, client), fix + "commit or roll back its transaction, or end the session with SQL: " + dbcheck.EndSession(l.m.Kind(), id), err
}

// mysqlHolder chooses among the old transactions that have locks. Only performance_schema, which is
// optional, shows which of them have used the table.
func (l rowLocks) mysqlHolder(dest ...any) error {
	const (
		sessions = `select p.id, concat('user ', p.user, ', host ', p.host), count(*) over (), ` + dbcheck.MySQLUpdating + ` as updating
			from information_schema.innodb_trx t join information_schema.processlist p on p.id = t.trx_mysql_thread_id
			where t.trx_rows_locked > 0 and t.trx_started <= convert_tz(utc_timestamp(), '+00:00', 'SYSTEM') - interval ` + lockSeconds + ` second and `
		likeliest = ` order by t.trx_state = 'LOCK WAIT', updating, t.trx_rows_locked > t.trx_rows_modified desc, t.trx_started limit 1`
	)
	schema, name := sqldb.SplitName(l.m.Name)
	err := l.q.Row(dest, sessions+`p.id in (select h.processlist_id
		from performance_schema.metadata_locks k join performance_schema.threads h on h.thread_id = k.owner_thread_id
		where k.object_schema = coalesce(nullif(?, ''), database()) and k.object_name = ?)`+likeliest, name, schema, name)
	if err != nil {
		err = l.q.Row(dest, sessions+`coalesce(p.db, database()) in (database(), ?)`+likeliest, name, schema)
	}
	return err
}
