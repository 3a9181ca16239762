package pgstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// fence makes the writes of a lease conditional on its epoch, and resolves ambiguous commits.
type fence struct {
	store.Lease
	db  *database
	ttl time.Duration
	run int64 // the result of serverRun at the acquisition

	writing sync.Mutex // serializes the writes of the lease
	writes  storekit.WriteTracker
	moving  atomic.Bool // the pending write changes what the lease reads next
	stored  unsettled   // the open pages that readBack has last found
}

// resolve determines the result of an ambiguous write. The caller holds writing, and calls it
// before any other write.
func (l *fence) resolve(ctx context.Context) error {
	if err := l.writes.Resolve(ctx, l.Epoch, l.readBack); err != nil {
		return err
	}
	l.moving.Store(false)
	return nil
}

// readBack implements storekit.ReadBack. A write is sent as one batch, so all of it may
// still be in transit. Raising the counter fences it; raising it by two distinguishes
// the fence from the write.
func (l *fence) readBack(ctx context.Context) (count, epoch int64, err error) {
	_, err = l.db.pool.Exec(ctx, `update outbox_leases set writes = writes + 2
		where lease = $1 and epoch = $2 and writes = $3 and gen = $3::bigint >> 5`, l.ID, l.Epoch, l.writes.Count())
	if err != nil {
		return 0, 0, fmt.Errorf("pgstore: fence an unconfirmed write to lease %d: %w", l.ID, err)
	}
	l.stored = unsettled{}
	err = l.db.pool.QueryRow(ctx, `select writes, epoch, open from outbox_leases where lease = $1`, l.ID).Scan(&count, &epoch, &l.stored)
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, 0, store.ErrFenced // merged into another lease, or retired
	}
	if err != nil {
		return 0, 0, fmt.Errorf("pgstore: read back lease %d: %w", l.ID, err)
	}
	return count, epoch, nil
}

// resolveMove must precede a read, which depends on the result of an ambiguous move or Advance.
func (l *fence) resolveMove(ctx context.Context) error {
	if !l.moving.Load() {
		return nil
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.resolve(ctx)
}

// beginMove records a write that moves lanes between leases. The caller holds writing.
func (l *fence) beginMove(w *storekit.Write) {
	l.writes.Begin(w)
	l.moving.Store(true)
}

// finishMove records its result. Any error other than store.ErrFenced leaves it ambiguous.
func (l *fence) finishMove(err error) {
	switch {
	case err == nil:
		l.writes.Confirm()
	case errors.Is(err, store.ErrFenced):
		l.writes.Abort()
	default:
		return
	}
	l.moving.Store(false)
}

// write runs a batch as one transaction, and applies w as soon as it is known to have committed.
// The first statement increments the write counter of the lease's row, and the others use fenced.
func (l *fence) write(ctx context.Context, w *storekit.Write, b *pgx.Batch) error {
	owned := true
	b.QueuedQueries[0].Exec(func(tag pgconn.CommandTag) error {
		owned = tag.RowsAffected() == 1
		return nil
	})
	if sqldb.OutlastsStatementTimeout(ctx) {
		b.QueuedQueries = slices.Insert(b.QueuedQueries, 0, &pgx.QueuedQuery{SQL: sqldb.LiftStatementTimeout})
	}
	if b.Len() > 1 {
		b.QueuedQueries = slices.Insert(b.QueuedQueries, 0, &pgx.QueuedQuery{SQL: `begin isolation level read committed`})
		b.Queue(`commit`)
	}
	if err := l.send(ctx, w, b); err != nil {
		return err
	}
	if !owned {
		l.writes.Abort()
		return store.ErrFenced
	}
	l.writes.Confirm()
	return nil
}

// send begins a write. It remains pending, unless the server has refused it.
func (l *fence) send(ctx context.Context, w *storekit.Write, b *pgx.Batch) error {
	l.writes.Begin(w)
	err := l.db.pool.SendBatch(ctx, b).Close()
	if err == nil {
		return nil
	}
	if pglogin.Refused(err) {
		l.writes.Abort()
	}
	return fmt.Errorf("pgstore: lease %d: %w", l.ID, err)
}

// fenced is the condition that this transaction has updated the lease $1 with the epoch $2 to the
// write counter $3. It checks xmin because a delayed write can find that counter set by a later one.
const fenced = `exists (select from outbox_leases where lease = $1 and epoch = $2 and writes = $3 and gen = $3::bigint >> 5
	and xmin = pg_current_xact_id_if_assigned()::xid)`

// queue adds a statement that uses fenced. $4 is the destination, and args begin at $5.
func (l *fence) queue(b *pgx.Batch, sql string, args ...any) *pgx.QueuedQuery {
	return b.Queue(sql, append([]any{l.ID, l.Epoch, l.writes.Count() + 1, l.Destination}, args...)...)
}
