package delivery

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// lease is a lease that a session holds. This file has its fenced writes.
type lease struct {
	store.Lease
	*tracker
	ses   *session
	o     *state.Outbox
	table eventTable

	// writing serializes the writes under the lease, and guards writes. It is locked before tracker.mu.
	writing sync.Mutex
	writes  storekit.WriteTracker

	backoff backoff

	// states is the last result of live.Read, or nil if the lease has changed the rows since.
	// Others can have changed them too.
	live   *state.LiveStates
	states atomic.Pointer[state.StateSet]

	highest history.HighestDelivered
}

// newLease returns a lease like held, with other lanes. writes is the counter in its row.
func (s *session) newLease(held store.Lease, lanes store.LaneSet, writes int64) *lease {
	held.Lanes = lanes
	l := &lease{Lease: held, tracker: newTracker(), ses: s, o: s.o, table: s.svc.table, live: s.o.States.Live(lanes)}
	l.writes.SetCount(writes)
	return l
}

// resolve determines the result of an ambiguous write. The caller holds writing, and calls it
// before any other write.
func (l *lease) resolve(ctx context.Context) error {
	return l.writes.Resolve(ctx, l.Epoch, l.readBack)
}

// readBack implements storekit.ReadBack. The write may still be in transit. If it has locked the
// lease row, the update waits for its end. Otherwise the update changes the counter, so that the
// write fails.
func (l *lease) readBack(ctx context.Context) (count, epoch int64, err error) {
	err = l.o.DB.Write(ctx, func(t *state.Tx) error {
		if _, err := t.Exec(`update {leases} set writes = writes + 2 where lease = ? and epoch = ? and writes = ?`, l.ID, l.Epoch, l.writes.Count()); err != nil {
			return err
		}
		return t.Row([]any{&count, &epoch}, `select writes, epoch from {leases} where lease = ?`+t.ForUpdate(), l.ID)
	})
	if errors.Is(err, sql.ErrNoRows) {
		return 0, 0, store.ErrFenced // merged into another lease
	}
	if err != nil {
		return 0, 0, fmt.Errorf("rowstore: read back lease %d: %w", l.ID, l.o.DB.Explain(err))
	}
	return count, epoch, nil
}

// write runs steps in one transaction, which fails unless the lease still has its epoch. w is
// applied when the commit is known to have succeeded, now or in resolve. The caller holds writing.
func (l *lease) write(ctx context.Context, w *storekit.Write, steps ...func(*state.Tx) error) error {
	l.writes.Begin(w)
	return l.finishWrite(l.o.Isolation.Write(ctx, l.o.DB, l.fenced(steps)))
}

// writeBatch is like write, but first tries to run the steps in one round trip. That fails if they
// need the result of a query, or if a statement does not have its usual effect.
func (l *lease) writeBatch(ctx context.Context, w *storekit.Write, steps ...func(*state.Tx) error) error {
	if l.backoff.active() {
		return l.write(ctx, w, steps...)
	}
	batch := l.o.DB.Record(ctx, l.fenced(steps))
	if batch == nil {
		return l.write(ctx, w, steps...)
	}
	l.writes.Begin(w)
	cause := batch.Send(ctx)
	if !errors.Is(cause, storekit.ErrAmbiguous) {
		return l.finishWrite(cause)
	}
	if err := l.resolve(ctx); errors.Is(err, store.ErrFenced) {
		return err
	} else if err != nil {
		return l.finishWrite(cause)
	}
	if w.Recovered() {
		return nil
	}
	l.backoff.failed()
	l.o.Log.Debug("batch rolled back; repeating its statements one at a time", "table", l.o.Name, "lease", l.ID, "error", errtext.Logged(fmt.Sprint(cause)))
	return l.write(ctx, w, steps...)
}

// fenced returns a transaction that runs steps after the fence.
func (l *lease) fenced(steps []func(*state.Tx) error) func(*state.Tx) error {
	return func(t *state.Tx) error {
		if err := t.RunUntilDeadline(); err != nil {
			return err
		}
		err := l.fence(t)
		for i := 0; i < len(steps) && err == nil; i++ {
			err = steps[i](t)
		}
		return err
	}
}

// errUnresolved rolls back a transaction that has met an ambiguous write, whose resolution needs a connection.
var errUnresolved = errors.New("the result of the previous write is unknown")

// writeOverlapping is like write, but its first step can run concurrently with the lease's other
// writes, so it must not change what they change. The fence and the second step wait for them.
// It is called without writing, and returns with writing held.
func (l *lease) writeOverlapping(ctx context.Context, w *storekit.Write, first, second func(*state.Tx) error) error {
	locked := false
	lock := func() {
		if !locked {
			l.writing.Lock()
			locked = true
		}
	}
	if l.ses.svc.mayOverlap() {
		defer l.ses.svc.overlapping.Add(-1)
	} else {
		lock()
	}
	steps := func(t *state.Tx) error {
		if err := t.RunUntilDeadline(); err != nil {
			return err
		}
		if err := first(t); err != nil {
			return err
		}
		lock()
		if pending := l.writes.Pending(); pending != nil && pending != w { // w is pending after a rollback
			return errUnresolved
		}
		if err := l.fence(t); err != nil {
			return err
		}
		l.writes.Begin(w)
		return second(t)
	}
	err := l.o.Isolation.Write(ctx, l.o.DB, steps)
	if errors.Is(err, errUnresolved) {
		if err = l.resolve(ctx); err == nil {
			err = l.o.Isolation.Write(ctx, l.o.DB, steps)
		}
	}
	if lock(); l.writes.Pending() != w { // the transaction failed before Begin
		return fmt.Errorf("rowstore: lease %d: %w", l.ID, err)
	}
	return l.finishWrite(err)
}

// fence returns store.ErrFenced if another relay has taken over the lease.
func (l *lease) fence(t *state.Tx) error {
	held, err := t.Expect(1, func() error {
		_, err := t.Exec(`update {leases} set writes = writes + 1 where lease = ? and epoch = ? and writes = ?`, l.ID, l.Epoch, l.writes.Count())
		return err
	})
	if err == nil && !held {
		err = store.ErrFenced
	}
	return err
}

// finishWrite records the result of the pending write.
func (l *lease) finishWrite(err error) error {
	if err == nil {
		err = l.ses.injectedError()
	}
	l.writes.Finish(err)
	if err == nil || errors.Is(err, store.ErrFenced) {
		return err
	}
	return fmt.Errorf("rowstore: lease %d: %w", l.ID, err)
}

// resolveTimeout limits the attempt to resolve an ambiguous move.
const resolveTimeout = 2 * time.Second

// moveLanes is write for a transaction that moves lanes; see storekit.Write.ResolveMove.
func (l *lease) moveLanes(ctx context.Context, w *storekit.Write, drop func(), f func(*state.Tx) error) error {
	return w.ResolveMove(ctx, l.write(ctx, w, f), resolveTimeout, l.resolve, drop)
}

// catchUp resolves the last write and releases the rows of forgotten claims. The caller holds writing.
func (l *lease) catchUp(ctx context.Context) error {
	if err := l.resolve(ctx); err != nil {
		return err
	}
	return l.unmarkForgotten(ctx)
}

// tryCatchUp is catchUp before a Fresh claim. It does not wait for a running commit, which has
// resolved the previous write, unless a claim was forgotten: later rows of its keys must follow it.
func (l *lease) tryCatchUp(ctx context.Context) error {
	if len(l.forgottenClaims()) > 0 {
		l.writing.Lock()
	} else if !l.writing.TryLock() {
		return nil
	}
	defer l.writing.Unlock()
	return l.catchUp(ctx)
}
