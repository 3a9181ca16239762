package pgstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

const (
	// fewIDs are so few that their end is in sight.
	fewIDs = 1_000_000_000
	// splitTime bounds a split. Nearly all of it is for the validation of a
	// check, which reads the whole partition and is in nobody's way.
	splitTime = time.Hour
	// splitCheck is the constraint that the last partition has meanwhile.
	splitCheck = "outbox_events_bound"
)

// partitioner creates the partitions of outbox_events.
type partitioner struct{ *database }

// makeAhead splits the last partition before the sequence reaches it, unless another relay is doing so.
func (p partitioner) makeAhead(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, splitTime)
	defer cancel()
	end, border, err := p.view().due(ctx)
	if err != nil || end == nil {
		return err
	}
	tried := false
	err = p.exclusively(ctx, func(conn *pglogin.Conn) error {
		if end, border, err = (view{p.database, conn}).due(ctx); err != nil || end == nil {
			return err // another was faster
		}
		tried = true
		return splitLast(ctx, conn, end, border)
	})
	if errors.Is(err, errOtherRelay) {
		return nil
	}
	if tried && err != nil {
		err = fmt.Errorf("pgstore: create the next partition: %w", err)
		if left := p.dropCheck(ctx, end); left != nil {
			err = fmt.Errorf("%w; %w", err, left)
		}
		if errors.Is(err, errInTheWay) {
			return outrider.WithHint(err, "inserts continue into the last partition; the next one is created after that transaction ends")
		}
		return outrider.WithHint(err,
			"inserts continue into the last partition, which keeps growing; make the relay's role the owner of the tables, or attach partitions manually as their owner")
	}
	if tried {
		p.cfg.Logger.Info("created the next partition", "from_id", border)
	}
	return err
}

// due finds out whether the last partition is to be split, and where. nil: it is
// not.
func (v view) due(ctx context.Context) (end *partition, border int64, err error) {
	_, parts, err := v.partitions(ctx)
	if err != nil {
		return nil, 0, fmt.Errorf("pgstore: %w", err)
	}
	var seq int64
	if err := v.q.QueryRow(ctx, `select last_value from outbox_events_id_seq`).Scan(&seq); err != nil {
		return nil, 0, fmt.Errorf("pgstore: %w", err)
	}
	if left := math.MaxInt64 - seq; left < fewIDs {
		return nil, 0, outrider.WithHint(fmt.Errorf("pgstore: outbox_events is running out of ids: the sequence outbox_events_id_seq is at %d, with %d left", seq, left),
			"the sequence was probably advanced manually, and inserts will fail when it is exhausted; move to a new outbox in another schema before then")
	}
	end = last(parts)
	from, size := max(0, end.from), v.cfg.PartitionSize
	// A whole partition stays ahead of the sequence, so that the last one is
	// empty when it is split. One that is in use all the same, as the first is,
	// is split early, while it has few rows.
	if from >= math.MaxInt64-2*size || seq <= from-size || from <= seq && seq < from+size/100 {
		return nil, 0, nil
	}
	// No open transaction holds an id so far ahead of the sequence.
	border = max(from, seq) + size
	if border < seq { // close to the end of the numbers: one partition is enough
		return nil, 0, nil
	}
	return end, border, nil
}

// splitLast closes the last partition at border and makes a new last one, while
// the strong lock is held for an instant; who is in its way makes it give up and
// try again at the next round. Where the partition has rows a check that is
// validated beforehand makes attaching it free of a scan.
func splitLast(ctx context.Context, conn *pglogin.Conn, last *partition, border int64) error {
	var far *int64
	var used bool
	var schema string
	// By way of the table: rights on it say nothing of its partitions.
	if err := conn.QueryRow(ctx, `select (select max(id) from outbox_events where id >= $1), exists (select from outbox_events where id >= $2),
			(select relnamespace::regnamespace::text from pg_class where oid = 'outbox_events'::regclass)`, border, last.from).Scan(&far, &used, &schema); err != nil {
		return err
	}
	if far != nil {
		return fmt.Errorf("an event has the id %d, which the sequence did not generate", *far)
	}
	if err := inTheWay(ctx, conn, last); err != nil {
		return err
	}
	steps := []splitStep{{sql: fmt.Sprintf(gently+`
		alter table outbox_events detach partition %[1]s;
		alter table outbox_events attach partition %[1]s for values from (%[2]s) to (%[3]d);
		create table %[4]s.outbox_events_p%[3]d partition of outbox_events for values from (%[3]d) to (maxvalue)
			with (autovacuum_vacuum_insert_scale_factor = 0.05, vacuum_truncate = off);
		alter table %[1]s drop constraint if exists %[5]s`, last.name, last.start(), border, schema, splitCheck)}}
	if used {
		steps[0].border = border
		steps = slices.Insert(steps, 0,
			splitStep{sql: fmt.Sprintf(gently+`
				alter table %[1]s drop constraint if exists %[2]s;
				alter table %[1]s add constraint %[2]s check (id < %[3]d) not valid`, last.name, splitCheck, border)},
			splitStep{border: border, unvalidated: true,
				sql: fmt.Sprintf(liftTransactionTimeout+`set local statement_timeout = 0; alter table %s validate constraint %s`, last.name, splitCheck)})
	}
	for _, step := range steps {
		if err := step.run(ctx, conn, last); err != nil {
			return err
		}
	}
	return nil
}

// gently begins a change of partitions that gives way to who holds the table.
// While it waits for its turn everybody else waits behind it, writers too.
const gently = `set local lock_timeout = '200ms';`

// partitionsLock is the key of the advisory lock that a relay holds while it splits a partition.
const partitionsLock = `hashtextextended('outrider partitions of ' || 'outbox_events'::regclass::oid, 0)`

// errOtherRelay reports that another relay has taken over a split, and is responsible for its check constraint.
var errOtherRelay = errors.New("another relay is creating the partition")

// splitStep is one transaction of a split. Behind a pooler, a relay holds partitionsLock only
// during a transaction, so each step verifies that no other relay has intervened.
type splitStep struct {
	sql         string
	border      int64 // if not 0, the partition must have splitCheck with this bound
	unvalidated bool  // that constraint need not be validated
}

const splitUnchangedSQL = `
	select exists (select from pg_class where oid = to_regclass($1) and pg_get_expr(relpartbound, oid) like '%(MAXVALUE)')
	   and ($2::bigint = 0 or exists (select from pg_constraint where conrelid = to_regclass($1) and conname = $3::text::name
	        and (convalidated or $4) and pg_get_constraintdef(oid) ~ ('[^0-9]' || $2::bigint || '[^0-9]')))`

func (s splitStep) run(ctx context.Context, conn *pglogin.Conn, last *partition) error {
	return withPartitionsLock(ctx, conn, func() error {
		var unchanged bool
		if err := conn.QueryRow(ctx, splitUnchangedSQL, last.name, s.border, splitCheck, s.unvalidated).Scan(&unchanged); err != nil {
			return err
		}
		if !unchanged {
			return errOtherRelay
		}
		_, err := conn.Exec(ctx, s.sql+`; commit`)
		return err
	})
}

// withPartitionsLock calls f in a transaction that holds partitionsLock. f sends COMMIT together
// with its statements, so that writers do not wait for a round trip. Otherwise it is rolled back.
func withPartitionsLock(ctx context.Context, conn *pglogin.Conn, f func() error) error {
	if _, err := conn.Exec(ctx, `begin`); err != nil {
		return err
	}
	defer func() {
		if conn.PgConn().TxStatus() != 'I' {
			_, _ = conn.Exec(ctx, `rollback`) // after a failure, the pool closes the connection
		}
	}()
	var locked bool
	if err := conn.QueryRow(ctx, `select pg_try_advisory_xact_lock(`+partitionsLock+`)`).Scan(&locked); err != nil {
		return err
	}
	if !locked {
		return errOtherRelay
	}
	return f()
}

// errInTheWay says that a transaction has held the last partition for a while,
// which a split would wait for in vain, and everybody else behind it.
var errInTheWay = errors.New("a long transaction holds a lock on the last partition")

// inTheWay reports who holds the last partition now and did so some time ago.
// Others' statements end within that time, as a rule.
func inTheWay(ctx context.Context, conn *pglogin.Conn, last *partition) error {
	// A relation's number means another one in another database.
	const held = ` from pg_locks where database = (select oid from pg_database where datname = current_database())
		and relation = any(array[to_regclass($1), to_regclass('outbox_events')]) and granted `
	var before []string
	if err := conn.QueryRow(ctx, `select coalesce(array_agg(distinct virtualtransaction), '{}')`+held+`and pid <> pg_backend_pid()`, last.name).
		Scan(&before); err != nil || len(before) == 0 {
		return err
	}
	select {
	case <-time.After(heldFor):
	case <-ctx.Done():
		return ctx.Err()
	}
	var pids string
	if err := conn.QueryRow(ctx, `select coalesce(string_agg(distinct pid::text, ', '), '')`+held+`and virtualtransaction = any($2)`, last.name, before).
		Scan(&pids); err != nil {
		return err
	}
	if pids != "" {
		return fmt.Errorf("%w: server process %s", errInTheWay, pids)
	}
	return nil
}

// heldFor is how long a transaction may hold the last partition and a split is
// still tried.
const heldFor = time.Second

// dropCheck removes the constraint that a failed split has left, which would reject later inserts.
// It has its own timeout, because that of the split can have ended.
func (p partitioner) dropCheck(ctx context.Context, last *partition) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	err := p.exclusively(ctx, func(conn *pglogin.Conn) (err error) {
		for range 3 {
			var bound bool
			if err = conn.QueryRow(ctx, `select exists (select from pg_constraint
				where conrelid = to_regclass($1) and conname = $2::text::name)`, last.name, splitCheck).Scan(&bound); err != nil || !bound {
				return err
			}
			err = withPartitionsLock(ctx, conn, func() error {
				_, err := conn.Exec(ctx, fmt.Sprintf(gently+`alter table %s drop constraint if exists %s; commit`, last.name, splitCheck))
				return err
			})
			if err == nil || errors.Is(err, errOtherRelay) {
				return nil
			}
		}
		return err
	})
	if err == nil {
		return nil
	}
	return fmt.Errorf("drop check constraint %s of %s, which rejects ids beyond the partition boundary until the next attempt: %w", splitCheck, last.name, err)
}

// exclusively calls f unless another relay is changing the partitions. Concurrent splits would drop
// each other's constraint, and then scan the partition under an exclusive lock.
func (p partitioner) exclusively(ctx context.Context, f func(*pglogin.Conn) error) error {
	conn, err := p.pool.Acquire(ctx)
	if err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	defer conn.Release() // one in an open transaction is closed by it
	if pglogin.Pooled(conn.PgConn()) {
		return f(conn) // see splitStep
	}
	var mine bool
	if err := conn.QueryRow(ctx, `select pg_try_advisory_lock(`+partitionsLock+`)`).Scan(&mine); err != nil || !mine {
		return err
	}
	err = f(conn)
	if conn.IsClosed() || conn.PgConn().TxStatus() != 'I' {
		return err // it is closed, and the lock with it
	}
	_, unlocked := conn.Exec(ctx, `select pg_advisory_unlock(`+partitionsLock+`)`)
	return errors.Join(err, unlocked)
}
