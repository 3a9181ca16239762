package logstore

import (
	"context"
	"database/sql"
	"errors"
	"sync"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// fence is the right to write under a lease.
type fence struct {
	store.Lease
	db     *database
	member *member

	// writing serialises what writes to the database under the lease.
	writing sync.Mutex
	writes  storekit.WriteTracker
}

// resolve determines the result of an ambiguous write. Called with writing held,
// before any other write.
func (l *fence) resolve(ctx context.Context) error {
	return l.writes.Resolve(ctx, l.Epoch, l.readBack)
}

// readBack implements storekit.ReadBack. SQLite runs in this process, so no write is in transit.
func (l *fence) readBack(ctx context.Context) (count, epoch int64, err error) {
	err = l.db.row(ctx, []any{&count, &epoch}, `select writes, epoch from outbox_leases where lease = ?`, l.ID)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, 0, store.ErrFenced // merged into another lease, or retired
	}
	if err != nil {
		return 0, 0, l.db.errorf("read back lease %d: %w", l.ID, err)
	}
	return count, epoch, nil
}

// write runs f in one transaction under the lease's fence: nothing of it takes
// effect unless the lease still has its epoch. what is applied when all is
// done, or when that is found out later.
func (l *fence) write(ctx context.Context, what *storekit.Write, f func(*tx) error) error {
	db := l.db
	l.writes.Begin(what)
	err := db.writeUnlocked(ctx, func(t *tx) error {
		n, err := t.exec(`update outbox_leases set writes = writes + 1 where lease = ? and epoch = ? and writes = ?`, l.ID, l.Epoch, l.writes.Count())
		if err != nil {
			return err
		}
		if n == 0 {
			return store.ErrFenced
		}
		return f(t)
	})
	if err == nil {
		err = l.member.lost()
	}
	l.writes.Finish(err)
	if err == nil || errors.Is(err, store.ErrFenced) {
		return err
	}
	return l.db.errorf("lease %d: %w", l.ID, err)
}

// move is write for a transaction that moves lanes; see storekit.Write.ResolveMove.
func (l *fence) move(ctx context.Context, what *storekit.Write, drop func(), f func(*tx) error) error {
	return what.ResolveMove(ctx, l.write(ctx, what, f), l.db.cfg.ResolveTimeout, l.resolve, drop)
}
