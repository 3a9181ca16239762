package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// free is a lease that may be taken.
type free struct {
	id    int64
	lanes store.LaneSet
	owner int64 // 0: it was given back
}

// Acquire implements store.Session.
func (ses *session) Acquire(ctx context.Context, p store.AcquireParams) ([]store.Lease, error) {
	if p.Lanes <= 0 {
		return nil, nil
	}
	if ses.ended.Load() {
		return nil, fmt.Errorf("rowstore: acquire leases of %q: %w", p.Destination, errLeft)
	}
	ses.acquiring.Lock()
	defer ses.acquiring.Unlock()
	if err := ses.st.notice(ctx, ses.relay); err != nil {
		return nil, fmt.Errorf("rowstore: acquire leases of %q: %w", p.Destination, ses.st.explain(err))
	}
	known := ses.leases.Epochs()
	var taken []*lease
	err := ses.st.writeIsolating(ctx, ses.st.db, func(t *tx) error {
		taken = nil
		if err := ses.alone(t); err != nil {
			return err
		}
		frees, err := ses.frees(t, p.Destination, known)
		if err != nil || len(frees) == 0 {
			return err
		}
		// What one that has expired takes would be free at once.
		if err := ses.prolong(t.ctx, t.tx); err != nil {
			return err
		}
		for room := p.Lanes; room > 0 && len(frees) > 0; frees = frees[1:] {
			l, err := ses.take(t, p.Destination, frees[0], room)
			if err != nil {
				return err
			}
			if l != nil {
				taken = append(taken, l)
				room -= l.Lanes.Len()
			}
		}
		return ses.bury(t)
	})
	if err == nil {
		err = ses.lost()
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: acquire leases of %q: %w", p.Destination, err)
	}
	out := make([]store.Lease, len(taken))
	for i, l := range taken {
		ses.leases.Put(l.Lease, l)
		out[i] = l.Lease
	}
	return out, nil
}

// alone has those who move leases follow each other.
func (ses *session) alone(t *tx) error {
	var destination string
	err := t.row([]any{&destination}, `select destination from {sources} where source = ?`+t.lock, ses.source)
	if errors.Is(err, sql.ErrNoRows) {
		return nil // nobody has joined for a destination
	}
	return err
}

// over says whether others may have a relay's leases, a grace after it has gone.
func (d *dialect) over() string {
	return `case when r.expires_at <= ` + d.now + ` or r.gone_at > 0 and r.gone_at + ? <= ` + d.now + ` then 1 else 0 end`
}

// frees finds the leases that nobody holds who lives, as this relay does. One of its
// own that it does not know, by its epoch, is one that an earlier call has acquired
// without hearing so.
func (ses *session) frees(t *tx, destination string, known map[int64]int64) ([]free, error) {
	var out []free
	if _, err := t.exec(`update {relays} set gone_at = `+t.now+` where source = ? and gone_at = 0 and `+t.gone, ses.source); err != nil {
		return nil, err
	}
	err := t.rows(func(r *sql.Rows) error {
		var f free
		var epoch int64
		var expired bool
		if err := r.Scan(&f.id, &epoch, &f.owner, &expired); err != nil {
			return err
		}
		if f.owner == ses.relay {
			expired = known[f.id] != epoch
		}
		if f.owner == 0 || expired {
			out = append(out, f)
		}
		return nil
	}, `select l.lease, l.epoch, coalesce(l.owner, 0), case when r.relay is null then 1 else `+t.over()+` end
		from {sources} s join {leases} l on l.source = s.source
		left join {relays} r on r.relay = l.owner
		where s.source = ? and s.destination = ? order by l.lease`, ses.params.Grace.Microseconds(), ses.source, destination)
	return out, err
}

// take makes a free lease, or as many of its lanes as there is room for, the
// session's own. nil: its owner has shown up.
func (ses *session) take(t *tx, destination string, f free, room int) (*lease, error) {
	if f.owner != 0 && f.owner != ses.relay {
		// It may have renewed itself since. From here on it cannot.
		var alive bool
		err := t.row([]any{&alive}, `select 1 - `+t.over()+` from {relays} r where relay = ?`+t.lock, ses.params.Grace.Microseconds(), f.owner)
		if alive || err != nil && !errors.Is(err, sql.ErrNoRows) {
			return nil, err
		}
	}
	var lanes, owner int64
	err := t.row([]any{&lanes, &owner}, `select lanes, coalesce(owner, 0) from {leases} where lease = ?`+t.lock, f.id)
	if errors.Is(err, sql.ErrNoRows) || err == nil && owner != f.owner {
		return nil, nil //nolint:nilnil // it has been given back, or joined with another
	}
	if err != nil {
		return nil, err
	}
	f.lanes = store.LaneSet(lanes)
	// Fences off whoever had it, of what is left of it as well.
	if _, err := t.exec(`update {leases} set epoch = epoch + 1, owner = null where lease = ?`, f.id); err != nil {
		return nil, err
	}
	if err := ses.st.events.recoverRows(t, f.id, f.lanes, f.owner == 0); err != nil {
		return nil, err
	}
	if f.lanes.Len() > room {
		if f.id, err = split(t, f.id, f.lanes, f.lanes.First(room)); err != nil {
			return nil, err
		}
		f.lanes = f.lanes.First(room)
	}
	if _, err := t.exec(`update {leases} set owner = ?, writes = writes + 1 where lease = ?`, ses.relay, f.id); err != nil {
		return nil, err
	}
	l := newLease(ses)
	l.ID, l.Destination, l.Lanes = f.id, destination, f.lanes
	var writes int64
	err = t.row([]any{&l.Epoch, &writes}, `select epoch, writes from {leases} where lease = ?`, f.id)
	l.writes.SetCount(writes)
	return l, err
}

// split moves some lanes of a lease, of which nothing is in hand, to a new one, and
// returns its id.
func split(t *tx, id int64, all, lanes store.LaneSet) (int64, error) {
	if _, err := t.exec(`update {leases} set lanes = ? where lease = ?`, int64(all&^lanes), id); err != nil {
		return 0, err
	}
	return t.insert(`lease`, `insert into {leases} (source, lanes, owner, epoch) select source, cast(? as `+t.bigint()+`), owner, epoch from {leases} where lease = ?`, int64(lanes), id)
}

// bury forgets relays that have gone and hold nothing any more.
func (ses *session) bury(t *tx) error {
	_, err := t.exec(`delete from {relays} where source = ? and (expires_at < `+t.now+` or gone_at > 0)
		and relay not in (select owner from {leases} where owner is not null)`, ses.source)
	return err
}

// Release implements store.Session.
func (ses *session) Release(ctx context.Context, sl store.Lease, keep store.LaneSet) (store.Lease, error) {
	l := ses.leases.Get(sl)
	if l == nil {
		return store.Lease{}, store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return sl, err
	}
	give, rest := l.Lanes&^keep, l.Lanes&keep
	if give == 0 {
		return l.Lease, nil
	}
	var kept *lease
	if rest != 0 {
		kept = newLease(ses)
		kept.Lease = l.Lease
		kept.writes.SetCount(l.writes.Count() + 1)
		kept.Lanes = rest
	}
	what := &storekit.Write{Apply: func() {
		ses.leases.Drop(l.Lease)
		if kept != nil {
			ses.leases.Put(kept.Lease, kept)
		}
	}}
	err := l.move(ctx, what, func() { ses.leases.Drop(l.Lease) }, func(t *tx) (err error) {
		if err := ses.st.events.recoverRows(t, l.ID, l.Lanes, true); err != nil {
			return err
		}
		id := l.ID
		if rest != 0 {
			if id, err = split(t, l.ID, l.Lanes, give); err != nil {
				return err
			}
		}
		_, err = t.exec(`update {leases} set owner = null, epoch = epoch + 1 where lease = ?`, id)
		return err
	})
	switch {
	case err != nil:
		return sl, err
	case kept == nil:
		return store.Lease{}, nil
	}
	return kept.Lease, nil
}

// Merge implements store.Merger. There are no positions, so any two leases stand at
// the same place.
func (ses *session) Merge(ctx context.Context, a, b store.Lease) (store.Lease, bool, error) {
	la, lb := ses.leases.Get(a), ses.leases.Get(b)
	switch {
	case la == nil || lb == nil:
		return a, false, store.ErrFenced
	case la == lb:
		return a, false, errors.New("rowstore: a merge requires two leases")
	}
	first, second := la, lb
	if la.ID > lb.ID { // one order of locking
		first, second = lb, la
	}
	first.writing.Lock()
	defer first.writing.Unlock()
	second.writing.Lock()
	defer second.writing.Unlock()
	joined := newLease(ses)
	for _, l := range []*lease{la, lb} {
		if err := l.tidyUp(ctx); err != nil {
			return a, false, err
		}
		if !l.rests() {
			return a, false, nil
		}
	}
	joined.Lease = la.Lease
	joined.writes.SetCount(la.writes.Count() + 1)
	joined.Lanes = la.Lanes | lb.Lanes
	what := &storekit.Write{Apply: func() { ses.leases.Drop(lb.Lease); ses.leases.Put(joined.Lease, joined) }}
	lose := func() { ses.leases.Drop(la.Lease); ses.leases.Drop(lb.Lease) }
	err := la.move(ctx, what, lose, func(t *tx) error {
		n, err := t.exec(`delete from {leases} where lease = ? and epoch = ?`, lb.ID, lb.Epoch)
		if err == nil && n == 0 {
			err = store.ErrFenced
		}
		if err == nil {
			_, err = t.exec(`update {leases} set lanes = ? where lease = ?`, int64(joined.Lanes), la.ID)
		}
		return err
	})
	if err != nil {
		return a, false, fmt.Errorf("rowstore: merge lease %d into %d: %w", b.ID, a.ID, err)
	}
	return joined.Lease, true, nil
}
