package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// resolve determines the result of an ambiguous write. Called with writing held,
// before any other write.
func (l *lease) resolve(ctx context.Context) error {
	return l.writes.Resolve(ctx, l.Epoch, l.readBack)
}

// readBack implements storekit.ReadBack. The COMMIT may still be in transit. Its transaction
// has locked the lease row, so a locking read waits until it has committed or rolled back.
func (l *lease) readBack(ctx context.Context) (count, epoch int64, err error) {
	err = l.st.row(ctx, []any{&count, &epoch}, `select writes, epoch from {leases} where lease = ?`+l.st.lock, l.ID)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, 0, store.ErrFenced // merged into another lease
	}
	if err != nil {
		return 0, 0, fmt.Errorf("rowstore: read back lease %d: %w", l.ID, l.st.explain(err))
	}
	return count, epoch, nil
}

// write runs some steps in one transaction under the lease's fence: nothing of them takes
// effect unless the lease still has its epoch. what is applied when all is done, or
// when that is found out later. Called with writing held.
func (l *lease) write(ctx context.Context, what *storekit.Write, steps ...func(*tx) error) error {
	l.writes.Begin(what)
	return l.finishWrite(l.st.writeIsolating(ctx, l.st.db, func(t *tx) error {
		err := l.fence(t)
		for i := 0; i < len(steps) && err == nil; i++ {
			err = steps[i](t)
		}
		return err
	}))
}

// writeBeside is write for what changes nothing that other writes do: ahead runs beside them,
// and they are waited for behind it. Called without writing, and returns with it held.
func (l *lease) writeBeside(ctx context.Context, what *storekit.Write, ahead, f func(*tx) error) error {
	held := true
	select {
	case l.st.beside <- struct{}{}:
		defer func() { <-l.st.beside }()
		held = false
	default:
		l.writing.Lock()
	}
	err := l.st.writeIsolating(ctx, l.st.db, func(t *tx) error {
		if err := ahead(t); err != nil {
			return err
		}
		if !held {
			l.writing.Lock()
			held = true
		}
		if err := l.resolve(ctx); err != nil {
			return err
		}
		if err := l.fence(t); err != nil {
			return err
		}
		l.writes.Begin(what)
		return f(t)
	})
	if !held {
		l.writing.Lock()
	}
	if l.writes.Pending() != what { // it has not come that far
		return fmt.Errorf("rowstore: lease %d: %w", l.ID, err)
	}
	return l.finishWrite(err)
}

// fence has a transaction fail if the lease has gone to another.
func (l *lease) fence(t *tx) error {
	n, err := t.exec(`update {leases} set writes = writes + 1 where lease = ? and epoch = ? and writes = ?`, l.ID, l.Epoch, l.writes.Count())
	if err == nil && n == 0 {
		err = store.ErrFenced
	}
	return err
}

// finishWrite records the result of the pending write.
func (l *lease) finishWrite(err error) error {
	if err == nil {
		err = l.ses.lost()
	}
	l.writes.Finish(err)
	if err == nil || errors.Is(err, store.ErrFenced) {
		return err
	}
	return fmt.Errorf("rowstore: lease %d: %w", l.ID, err)
}

// resolveTimeout limits the attempt to resolve an ambiguous move.
const resolveTimeout = 2 * time.Second

// move is write for a transaction that moves lanes; see storekit.Write.ResolveMove.
func (l *lease) move(ctx context.Context, what *storekit.Write, drop func(), f func(*tx) error) error {
	return what.ResolveMove(ctx, l.write(ctx, what, f), resolveTimeout, l.resolve, drop)
}
