package logstore

import (
	"context"
	"database/sql"
	"errors"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// fence makes the writes of a lease conditional on its epoch, and resolves ambiguous commits.
type fence struct {
	store.Lease
	db     *database
	member *member

	writing sync.Mutex // serializes the writes of the lease
	writes  storekit.WriteTracker
}

// resolve determines the result of an ambiguous write. The caller holds writing, and calls it
// before any other write.
func (l *fence) resolve(ctx context.Context) error {
	return l.writes.Resolve(ctx, l.Epoch, l.readBack)
}

// readBack implements storekit.ReadBack.
func (l *fence) readBack(ctx context.Context) (count, epoch int64, err error) {
	// SQLite runs in this process. A write to a server can still be in transit or in progress, so
	// this statement either waits for it or makes its condition false.
	if l.db.dialect.kind != outrider.SQLite {
		err = l.db.send(ctx, func(t *tx) error {
			return t.queue(`update {leases} set writes = writes + 2 where lease = ? and epoch = ? and writes = ?`, l.ID, l.Epoch, l.writes.Count())
		})
	}
	if err == nil {
		err = l.db.row(ctx, []any{&count, &epoch}, `select writes, epoch from {leases} where lease = ?`, l.ID)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return 0, 0, store.ErrFenced // merged into another lease, or retired
	}
	if err != nil {
		return 0, 0, l.db.errorf("read back lease %d: %w", l.ID, err)
	}
	return count, epoch, nil
}

// update locks the lease's row and increments its write counter, or fails the transaction with
// store.ErrFenced. set has further assignments, each after a comma. Every write of a lease begins
// with it.
func (l *fence) update(t *tx, set string, args ...any) error {
	args = append(args, l.ID, l.Epoch, l.writes.Count())
	return t.require(`update {leases} set writes = writes + 1`+set+` where lease = ? and epoch = ? and writes = ?`, args...)
}

// write runs f, which begins with update, through database.send. It applies w as soon as the
// transaction is known to have committed.
func (l *fence) write(ctx context.Context, w *storekit.Write, f func(*tx) error) error {
	l.writes.Begin(w)
	return l.finish(l.db.send(ctx, f))
}

// move is write for a transaction that moves lanes between leases. See storekit.Write.ResolveMove.
func (l *fence) move(ctx context.Context, w *storekit.Write, drop func(), f func(*tx) error) error {
	l.writes.Begin(w)
	return w.ResolveMove(ctx, l.finish(l.db.write(ctx, f)), l.db.cfg.ResolveTimeout, l.resolve, drop)
}

func (l *fence) finish(err error) error {
	if err == nil {
		err = l.member.injectedError()
	}
	l.writes.Finish(err)
	if err == nil || errors.Is(err, store.ErrFenced) {
		return err
	}
	return l.db.errorf("lease %d: %w", l.ID, err)
}
