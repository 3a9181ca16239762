package pgstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// retentionLock is the advisory lock that orders the removal of events and the
// changes that make them needed again: a new destination, a restore or a replay.
const retentionLock = `hashtextextended('outrider retention of ' || 'outbox_events'::regclass::oid, 0)`

const (
	deleteExceptionsSQL = `delete from outbox_exceptions where ` + exceptionsOfRanges
	eraseErrorsSQL      = `update outbox_exceptions set message = '` + errtext.Erased + `' where message <> '' and ` + exceptionsOfRanges
	exceptionsOfRanges  = `ctid = any(array(
			select x.ctid from (select distinct destination from outbox_leases) l cross join unnest($1::int8multirange) as ids(r)
			cross join lateral (select ctid from outbox_exceptions where destination = l.destination and ` + inRange + `
				order by destination, id limit upper(r) - lower(r)) x))`

	deleteRowsSQL = `delete from outbox_events where id = any($1)`

	erasePayloadsSQL = `
		update outbox_events set payload = null, content_type = '` + expiry.ErasedPrefix + `' || content_type || '` + expiry.AudienceSuffix + `' ||
			(select string_agg(distinct encode(convert_to(destination, 'UTF8'), 'hex'), ',') from outbox_leases)
		where id = any($1)`
)

// retention finds, reads and removes expired events.
type retention struct {
	db *database
	// dropWait is how long the removal of a partition waits for its lock.
	dropWait time.Duration
	// contended is the end of the last partition that could not be locked. Rows below it are
	// deleted instead, so that long transactions cannot postpone retention forever.
	contended atomic.Int64
}

// retentionView is one transaction of retention.
type retentionView struct {
	view
	retention *retention
}

func (r *retention) in(tx pgx.Tx) retentionView { return retentionView{view{r.db, tx}, r} }

// Segments implements store.SQLStore. It fails on a restored database until a
// rebase, because undelivered events can appear published there.
func (s *Store) Segments(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	err = s.inTx(ctx, func(tx pgx.Tx) error {
		page, err = s.retention.in(tx).segments(ctx, p)
		return err
	})
	return page, retentionError("list expired events", err)
}

// segments ends each page at a partition boundary, so that the next partition can
// be considered as a whole.
func (v retentionView) segments(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	step, err := expiry.NewStep(p)
	if err != nil {
		return page, err
	}
	if err := v.checkSource(ctx, false); err != nil {
		return page, err
	}
	_, parts, err := v.partitions(ctx)
	if err != nil {
		return page, err
	}
	end := int64(noEnd)
	i := slices.IndexFunc(parts, func(part partition) bool { return step.After < part.to-1 && part.to != noEnd })
	if i >= 0 && !p.Payloads && !step.DiscardedOnly {
		end = parts[i].to - 1
		if step.After < parts[i].firstID() {
			seg, ok, err := v.partitionSegment(ctx, parts[i], i == 0, p.Periods)
			if err != nil {
				return page, err
			}
			if ok {
				return store.SegmentPage{Segments: []store.Segment{seg}, Next: step.Next(end)}, nil
			}
		}
	}
	ids, err := v.candidates(ctx, step, end)
	if err != nil {
		return page, err
	}
	events, err := v.deliveries(ctx, ids)
	if err != nil {
		return page, err
	}
	return step.Page(ids, events, end), nil
}

// Drop implements store.SQLStore.
func (s *Store) Drop(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	if seg.Partition != "" {
		return retentionError("remove partition "+seg.Partition, s.retention.changeEvents(ctx, record, func(v retentionView) error {
			return v.removePartition(ctx, seg)
		}))
	}
	return retentionError("delete expired events", s.retention.changeEvents(ctx, record, func(v retentionView) error {
		return v.changeRows(ctx, seg, false, func(ids []int64) error {
			if _, err := v.q.Exec(ctx, deleteExceptionsSQL, idRanges(ids)); err != nil {
				return err
			}
			_, err := v.q.Exec(ctx, deleteRowsSQL, ids)
			return err
		})
	}))
}

// ErasePayloads implements store.SQLStore.
func (s *Store) ErasePayloads(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	return retentionError("erase payloads", s.retention.changeEvents(ctx, record, func(v retentionView) error {
		return v.changeRows(ctx, seg, true, func(ids []int64) error {
			if _, err := v.q.Exec(ctx, eraseErrorsSQL, idRanges(ids)); err != nil {
				return err
			}
			_, err := v.q.Exec(ctx, erasePayloadsSQL, ids)
			return err
		})
	}))
}

// changeEvents runs change and record in one transaction. Its table lock excludes
// a rebase, but neither writers nor relays.
func (r *retention) changeEvents(ctx context.Context, record store.TxFunc, change func(retentionView) error) error {
	return r.db.inTx(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `set local lock_timeout = '2s'; lock table only outbox_events in row exclusive mode`); err != nil {
			return err
		}
		v := r.in(tx)
		if err := v.checkSource(ctx, false); err != nil {
			return err
		}
		if err := change(v); err != nil || record == nil {
			return err
		}
		return record(ctx, txExecer{tx})
	})
}

// changeRows checks a segment again and calls change with its row ids. It needs
// no row locks: whatever makes a finished event unfinished takes retentionLock.
func (v retentionView) changeRows(ctx context.Context, seg store.Segment, payloads bool, change func(ids []int64) error) error {
	ids, err := expiry.Rows(seg)
	if err != nil {
		return err
	}
	if _, err := v.q.Exec(ctx, `select pg_advisory_xact_lock(`+retentionLock+`)`); err != nil {
		return err
	}
	events, err := v.deliveries(ctx, ids)
	if err != nil {
		return err
	}
	if err := expiry.Check(seg, events, payloads); err != nil {
		return err
	}
	if err := change(ids); err != nil {
		return err
	}
	return overrideTable.Delete(ctx, overrideConn(v.q), seg.Rows)
}

// Trim implements store.SQLStore. It keeps the destinations' start positions.
// Relays also trim the journal, according to Config.JournalRetention.
func (s *Store) Trim(ctx context.Context, keep time.Duration, limit int) (int64, error) {
	if keep <= 0 || limit <= 0 {
		return 0, nil
	}
	var n int64
	err := s.inTx(ctx, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, trimJournalSQL, keep.Seconds(), limit)
		n = tag.RowsAffected()
		return err
	})
	if err != nil {
		return 0, Explain(fmt.Errorf("pgstore: trim the journal: %w", err))
	}
	return n, nil
}

// ReplicationLag implements store.SQLStore. The lag is visible only to members
// of pg_read_all_stats. Clients that never replay, such as pg_receivewal, are ignored.
func (s *Store) ReplicationLag(ctx context.Context) (time.Duration, error) {
	var seconds float64
	err := s.inspect(ctx, func(ctx context.Context, v view) error {
		return v.q.QueryRow(ctx, `
			select coalesce(extract(epoch from max(replay_lag)), 0)::float8 from pg_stat_replication
			where replay_lsn is not null`).Scan(&seconds)
	})
	return time.Duration(seconds * float64(time.Second)), retentionError("read the replication lag", err)
}

func retentionError(action string, err error) error {
	switch {
	case err == nil:
		return nil
	case serverErrors{}.InTheWay(err):
		err = fmt.Errorf("%w: %w", store.ErrSegmentChanged, err)
	}
	return Explain(fmt.Errorf("pgstore: %s: %w", action, err))
}

// txExecer adapts a transaction to outrider.Execer.
type txExecer struct{ tx pgx.Tx }

func (x txExecer) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	tag, err := x.tx.Exec(ctx, query, args...)
	return driver.RowsAffected(tag.RowsAffected()), err
}
