package logstore

import (
	"context"
	"maps"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Merge implements store.Merger. Two leases stand at the same place when both
// have done all up to the same id; the one that is behind catches up while the
// other waits.
func (ses *session) Merge(ctx context.Context, a, b store.Lease) (store.Lease, bool, error) {
	la, lb := ses.leases.Get(a), ses.leases.Get(b)
	switch {
	case la == nil || lb == nil:
		return a, false, store.ErrFenced
	case la == lb || la.Destination != lb.Destination:
		return a, false, ses.st.errorf("a merge requires two leases of the same destination")
	}
	first, second := la, lb
	if la.ID > lb.ID { // one order of locking
		first, second = lb, la
	}
	first.writing.Lock()
	defer first.writing.Unlock()
	second.writing.Lock()
	defer second.writing.Unlock()
	for _, l := range []*lease{la, lb} {
		if err := l.resolve(ctx); err != nil {
			return a, false, err
		}
	}
	if !first.meets(second) {
		return a, false, nil
	}
	if err := la.join(ctx, lb); err != nil {
		return a, false, ses.st.errorf("merge lease %d into %d: %w", b.ID, a.ID, err)
	}
	ses.leases.Drop(lb.Lease)
	return la.Lease, true, nil
}

// meetLimit is how long leases wait for each other; the other one may be lost, or
// something may be in hand for long. They go on for meetPause then before they
// stop again: it is no new place at which they would.
const (
	meetLimit = time.Second
	meetPause = 10 * time.Second
)

// meets reports whether two leases stand at the same place with nothing in
// hand. If not, it sets one at which both stop.
func (l *lease) meets(o *lease) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	if l.rests() && o.rests() && l.done == o.done {
		return true
	}
	if s := l.stopAt(); s != 0 && s == o.stopAt() {
		return false
	}
	if now := l.ses.st.backend.Elapsed(); l.pauses(now) || o.pauses(now) {
		return false
	}
	for _, x := range []*lease{l, o} {
		x.stop, x.stopTill = max(l.read, o.read), l.ses.st.backend.Elapsed()+meetLimit
		for _, p := range x.redo {
			x.stop = max(x.stop, p.To)
		}
	}
	l.stop = max(l.stop, o.stop)
	o.stop = l.stop
	return false
}

// rests reports whether nothing is in hand. Called with mu held.
func (l *lease) rests() bool {
	for _, k := range l.held {
		if k.inHand > 0 {
			return false
		}
	}
	return len(l.open) == 0 && len(l.redo) == 0 && len(l.inHand) == 0
}

// stopAt is the id at which the lease's fresh claims stop, 0 for none. Called
// with mu held.
func (l *lease) stopAt() int64 {
	if l.stop != 0 && l.ses.st.backend.Elapsed() > l.stopTill {
		l.stop = 0
	}
	return l.stop
}

// pauses reports whether the lease has stopped in vain a short while ago. Called
// with mu held.
func (l *lease) pauses(now time.Duration) bool {
	return l.stop == 0 && l.stopTill != 0 && now < l.stopTill+meetPause
}

// join moves b's lanes to a lease. Called with writing held of both.
func (l *lease) join(ctx context.Context, b *lease) error {
	l.mu.Lock()
	done, page, lanes := l.done, max(l.page, b.page), l.Lanes|b.Lanes
	unknown := l.unknown(done)
	l.mu.Unlock()
	b.mu.Lock()
	unknown = append(unknown, b.unknown(done)...)
	keys := copies(unknown)
	b.mu.Unlock()
	what := &storekit.Write{Apply: func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.Lanes, l.page, l.stop, l.stopTill, l.saved = lanes, page, 0, 0, done
		l.read = done // it may have looked ahead, for its own lanes alone
		for _, k := range unknown {
			k.borrowed = false
		}
		for key, k := range b.held {
			k.wait, k.born, k.loaded = 0, 0, true // what was in hand was in other pages
			l.held[key] = k
		}
		maps.Copy(l.borrowed, b.borrowed)
		for key, at := range b.joined {
			l.joined[key], l.noted[key] = at, b.noted[key]
		}
		for id := range b.waiting {
			l.waiting[id] = struct{}{}
		}
	}}
	lose := func() { l.ses.leases.Drop(l.Lease); l.ses.leases.Drop(b.Lease) }
	return l.move(ctx, what, lose, func(t *tx) error {
		n, err := t.exec(`delete from outbox_leases where lease = ? and epoch = ?`, b.ID, b.Epoch)
		if err != nil {
			return err
		}
		if n == 0 {
			return store.ErrFenced
		}
		if err := putKeys(t, l, keys); err != nil {
			return err
		}
		_, err = t.exec(`update outbox_leases set lanes = ?, base = ?, page = ?, open = '{"open":[]}' where lease = ?`, mask(lanes), done, page, l.ID)
		return err
	})
}
