package logstore

import (
	"context"
	"maps"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Merge implements store.Merger. Two leases can merge when they have settled the same position. The
// one that is ahead waits for the other.
func (ses *session) Merge(ctx context.Context, a, b store.Lease) (store.Lease, bool, error) {
	into, from := ses.leases.Get(a), ses.leases.Get(b)
	switch {
	case into == nil || from == nil:
		return a, false, store.ErrFenced
	case into == from || into.Destination != from.Destination:
		return a, false, ses.db.errorf("a merge requires two leases of the same destination")
	}
	pair := leasePair{into, from}
	if into.ID > from.ID {
		pair = leasePair{from, into}
	}
	for _, l := range pair {
		l.writing.Lock()
		defer l.writing.Unlock()
		if err := l.resolve(ctx); err != nil {
			return a, false, err
		}
	}
	if !pair.align() {
		return a, false, nil
	}
	if err := into.absorb(ctx, from); err != nil {
		return a, false, ses.db.errorf("merge lease %d into %d: %w", b.ID, a.ID, err)
	}
	ses.leases.Drop(from.Lease)
	return into.Lease, true, nil
}

const (
	// mergeWait limits how long a lease waits for the other, which may be lost or have a slow claim.
	mergeWait = time.Second
	// mergeBackoff is the time after such a wait during which the lease does not stop again.
	mergeBackoff = 10 * time.Second
)

// leasePair has two leases in the order in which they are locked.
type leasePair [2]*lease

// align reports whether the leases are idle at the same position. If not, it sets a position at which
// both stop.
func (p leasePair) align() bool {
	a, b := p[0], p[1]
	a.mu.Lock()
	defer a.mu.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.idle() && b.idle() && a.done == b.done {
		return true
	}
	if stop := a.mergeStop(); stop != 0 && stop == b.mergeStop() {
		return false
	}
	now, stop := a.db.backend.Elapsed(), int64(0)
	for _, l := range p {
		if l.stop == 0 && l.stopUntil != 0 && now < l.stopUntil+mergeBackoff {
			return false
		}
		stop = max(stop, l.read)
		for _, page := range l.redo {
			stop = max(stop, page.To)
		}
	}
	for _, l := range p {
		l.stop, l.stopUntil = stop, now+mergeWait
	}
	return false
}

// idle reports whether the lease has no claimed events. The caller holds mu.
func (l *lease) idle() bool {
	for _, k := range l.blocked {
		if k.claimed > 0 {
			return false
		}
	}
	return len(l.open) == 0 && len(l.redo) == 0 && len(l.claimed) == 0
}

// mergeStop returns the position at which Fresh claims stop, or 0. The caller holds mu.
func (l *lease) mergeStop() int64 {
	if l.stop != 0 && l.db.backend.Elapsed() > l.stopUntil {
		l.stop = 0
	}
	return l.stop
}

// absorb moves the lanes of another lease to l. The caller holds writing of both.
func (l *lease) absorb(ctx context.Context, other *lease) error {
	l.mu.Lock()
	done, page, lanes := l.done, max(l.page, other.page), l.Lanes|other.Lanes
	unsaved := l.unsavedKeys(done)
	l.mu.Unlock()
	other.mu.Lock()
	unsaved = append(unsaved, other.unsavedKeys(done)...)
	keys := copyKeys(unsaved)
	other.mu.Unlock()
	w := &storekit.Write{Apply: func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.Lanes, l.page, l.stop, l.stopUntil, l.saved = lanes, page, 0, 0, done
		l.read = done // it may have read ahead, but only for its own lanes
		for _, k := range unsaved {
			k.unsaved = false
		}
		for key, k := range other.blocked {
			k.waitsFor, k.blockedIn, k.inherited = 0, 0, true // these referred to the other lease's claims
			l.blocked[key] = k
		}
		maps.Copy(l.unsaved, other.unsaved)
		maps.Copy(l.rejoined, other.rejoined)
		maps.Copy(l.rejoinSaved, other.rejoinSaved)
		maps.Copy(l.waiting, other.waiting)
	}}
	drop := func() {
		l.ses.leases.Drop(l.Lease)
		l.ses.leases.Drop(other.Lease)
	}
	return l.move(ctx, w, drop, func(t *tx) error {
		if err := l.update(t, `, lanes = ?, base = ?, page = ?, open = ?`, mask(lanes), done, page, noneUnsettled); err != nil {
			return err
		}
		if err := t.require(`delete from {leases} where lease = ? and epoch = ?`, other.ID, other.Epoch); err != nil {
			return err
		}
		return l.putKeys(t, keys)
	})
}
