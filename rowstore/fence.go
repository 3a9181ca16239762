package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// written is one write under a lease: what it was for, and what it changes in
// memory once it is known to be in the database.
type written struct {
	params store.CommitParams // empty for others than Commit
	apply  func()
	lost   bool // its answer; nobody has what it was for
	done   bool // found out after that
}

// resolve finds out what became of a write whose answer was lost. Called with
// writing held, before any other write.
func (l *lease) resolve(ctx context.Context) error {
	if l.unsure == nil {
		return nil
	}
	var writes, epoch int64
	// The COMMIT may still be in transit. Its transaction has locked the lease row, so a locking
	// read waits until it has committed or rolled back.
	err := l.st.row(ctx, []any{&writes, &epoch}, `select writes, epoch from {leases} where lease = ?`+l.st.lock, l.ID)
	if errors.Is(err, sql.ErrNoRows) {
		return store.ErrFenced // joined with another
	}
	if err != nil {
		return fmt.Errorf("rowstore: read back lease %d: %w", l.ID, l.st.explain(err))
	}
	if epoch != l.Epoch {
		return store.ErrFenced
	}
	if writes == l.writes+1 {
		l.unsure.apply()
		l.unsure.done = true
		if len(l.unsure.params.Settle)+len(l.unsure.params.Start) > 0 { // a claim beside it is not repeated
			l.last = l.unsure
		}
	}
	l.writes, l.unsure = writes, nil
	return nil
}

// write runs some steps in one transaction under the lease's fence: nothing of them takes
// effect unless the lease still has its epoch. what is applied when all is done, or
// when that is found out later. Called with writing held.
func (l *lease) write(ctx context.Context, what *written, steps ...func(*tx) error) error {
	l.unsure = what
	return l.written(what, l.st.writeIsolating(ctx, l.st.db, func(t *tx) error {
		err := l.fence(t)
		for i := 0; i < len(steps) && err == nil; i++ {
			err = steps[i](t)
		}
		return err
	}))
}

// writeBeside is write for what changes nothing that other writes do: ahead runs beside them,
// and they are waited for behind it. Called without writing, and returns with it held.
func (l *lease) writeBeside(ctx context.Context, what *written, ahead, f func(*tx) error) error {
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
		l.unsure = what
		return f(t)
	})
	if !held {
		l.writing.Lock()
	}
	if l.unsure != what { // it has not come that far
		return fmt.Errorf("rowstore: lease %d: %w", l.ID, err)
	}
	return l.written(what, err)
}

// fence has a transaction fail if the lease has gone to another.
func (l *lease) fence(t *tx) error {
	n, err := t.exec(`update {leases} set writes = writes + 1 where lease = ? and epoch = ? and writes = ?`, l.ID, l.Epoch, l.writes)
	if err == nil && n == 0 {
		err = store.ErrFenced
	}
	return err
}

// written takes the end of a write.
func (l *lease) written(what *written, err error) error {
	if err == nil {
		err = l.ses.lost()
	}
	if what.lost = err != nil; what.lost {
		if !errors.Is(err, errUnknown) {
			l.unsure = nil // nothing was written
		}
		if errors.Is(err, store.ErrFenced) {
			return err
		}
		return fmt.Errorf("rowstore: lease %d: %w", l.ID, err)
	}
	l.writes++
	l.unsure = nil
	what.apply()
	return nil
}

// resolveTimeout is how long a move asks for what became of it.
const resolveTimeout = 2 * time.Second

// move is write for what moves lanes: claims of before, and of others, depend on
// whether it took effect, so that is found out at once. lose is called when nobody
// can tell, or the lease has gone by it: it is not to be used any more.
func (l *lease) move(ctx context.Context, what *written, lose func(), f func(*tx) error) error {
	err := l.write(ctx, what, f)
	if !errors.Is(err, errUnknown) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resolveTimeout)
	defer cancel()
	switch unclear := l.resolve(ctx); {
	case errors.Is(unclear, store.ErrFenced):
		lose()
		return store.ErrFenced
	case unclear != nil:
		lose()
	case what.done:
		return nil
	}
	return err
}

// recognised reports whether a commit has been done already: its answer was lost.
func (l *lease) recognised(p store.CommitParams) bool {
	if l.last != nil && store.SameCommit(l.last.params, p) {
		return true
	}
	l.last = nil
	return false
}
