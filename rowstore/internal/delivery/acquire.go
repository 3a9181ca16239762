package delivery

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// freeLease is a lease that can be acquired.
type freeLease struct {
	id    int64
	owner int64 // 0 if it was released
}

// Acquire implements store.Session.
func (s *session) Acquire(ctx context.Context, p store.AcquireParams) ([]store.Lease, error) {
	if p.Lanes <= 0 {
		return nil, nil
	}
	if s.closed.Load() {
		return nil, fmt.Errorf("rowstore: acquire leases of %q: %w", p.Destination, errClosed)
	}
	s.acquiring.Lock()
	defer s.acquiring.Unlock()
	if err := s.o.Relays.RecordDisconnected(ctx, s.relay); err != nil {
		return nil, fmt.Errorf("rowstore: acquire leases of %q: %w", p.Destination, s.o.DB.Explain(err))
	}
	known := s.leases.Epochs()
	var acquired []*lease
	err := s.o.Isolation.Write(ctx, s.o.DB, func(t *state.Tx) (err error) {
		acquired, err = s.acquire(t, p, known)
		return err
	})
	if err == nil {
		err = s.injectedError()
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: acquire leases of %q: %w", p.Destination, err)
	}
	leases := make([]store.Lease, len(acquired))
	for i, l := range acquired {
		s.leases.Put(l.Lease, l)
		leases[i] = l.Lease
	}
	return leases, nil
}

func (s *session) acquire(t *state.Tx, p store.AcquireParams, known map[int64]int64) (acquired []*lease, err error) {
	// The lock serializes the relays that acquire leases. There is no row until one has joined with a destination.
	var destination string
	err = t.Row([]any{&destination}, `select destination from {sources} where source = ?`+t.ForUpdate(), s.o.Source)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return nil, err
	}
	free, err := s.findFree(t, p.Destination, known)
	if err != nil || len(free) == 0 {
		return nil, err
	}
	// If this relay had expired, the leases that it acquires would be free at once.
	if err := s.heartbeat.extend(t.Tx); err != nil {
		return nil, err
	}
	for room := p.Lanes; room > 0 && len(free) > 0; free = free[1:] {
		l, err := s.takeOver(t, p.Destination, free[0], room)
		if err != nil {
			return nil, err
		}
		if l != nil {
			acquired = append(acquired, l)
			room -= l.Lanes.Len()
		}
	}
	_, err = t.Exec(`delete from {relays} where source = ? and (expires_at < `+t.Now()+` or gone_at > 0)
		and relay not in (select owner from {leases} where owner is not null)`, s.o.Source)
	return acquired, err
}

// relayExpired returns an expression that is 1 if the leases of relay r can be taken over. Its
// placeholder is the grace period after a disconnection.
func relayExpired(d sqldb.Dialect) string {
	return `case when r.expires_at <= ` + d.Now() + ` or r.gone_at > 0 and r.gone_at + ? <= ` + d.Now() + ` then 1 else 0 end`
}

// findFree returns the leases without a live owner. It includes this relay's own leases whose epoch
// is not in known: an earlier call acquired them, but its commit was ambiguous.
func (s *session) findFree(t *state.Tx, destination string, known map[int64]int64) (free []freeLease, err error) {
	if _, err := t.Exec(`update {relays} set gone_at = `+t.Now()+` where source = ? and gone_at = 0 and `+s.o.Relays.Disconnected, s.o.Source); err != nil {
		return nil, err
	}
	err = t.Rows(func(r *sql.Rows) error {
		var f freeLease
		var epoch int64
		var expired bool
		if err := r.Scan(&f.id, &epoch, &f.owner, &expired); err != nil {
			return err
		}
		if f.owner == s.relay {
			expired = known[f.id] != epoch
		}
		if f.owner == 0 || expired {
			free = append(free, f)
		}
		return nil
	}, `select l.lease, l.epoch, coalesce(l.owner, 0), case when r.relay is null then 1 else `+relayExpired(t.Dialect)+` end
		from {sources} s join {leases} l on l.source = s.source
		left join {relays} r on r.relay = l.owner
		where s.source = ? and s.destination = ? order by l.lease`, s.params.Grace.Microseconds(), s.o.Source, destination)
	return free, err
}

// takeOver acquires up to room lanes of a free lease. It returns nil if the lease is no longer free.
func (s *session) takeOver(t *state.Tx, destination string, f freeLease, room int) (*lease, error) {
	if f.owner != 0 && f.owner != s.relay {
		// The owner may have renewed its row since findFree. The lock prevents that from now on.
		var alive bool
		err := t.Row([]any{&alive}, `select 1 - `+relayExpired(t.Dialect)+` from {relays} r where relay = ?`+t.ForUpdate(), s.params.Grace.Microseconds(), f.owner)
		if alive || err != nil && !errors.Is(err, sql.ErrNoRows) {
			return nil, err
		}
	}
	var bits, owner int64
	err := t.Row([]any{&bits, &owner}, `select lanes, coalesce(owner, 0) from {leases} where lease = ?`+t.ForUpdate(), f.id)
	if errors.Is(err, sql.ErrNoRows) || err == nil && owner != f.owner {
		return nil, nil //nolint:nilnil // its owner has released or merged it
	}
	if err != nil {
		return nil, err
	}
	id, lanes := f.id, store.LaneSet(bits)
	// The new epoch fences the former owner, also from the lanes that this relay does not take.
	if _, err := t.Exec(`update {leases} set epoch = epoch + 1, owner = null where lease = ?`, id); err != nil {
		return nil, err
	}
	if err := s.svc.recoverRows(t, id, lanes, f.owner != 0); err != nil {
		return nil, err
	}
	if lanes.Len() > room {
		if id, err = splitLease(t, id, lanes, lanes.First(room)); err != nil {
			return nil, err
		}
		lanes = lanes.First(room)
	}
	if _, err := t.Exec(`update {leases} set owner = ?, writes = writes + 1 where lease = ?`, s.relay, id); err != nil {
		return nil, err
	}
	var epoch, writes int64
	err = t.Row([]any{&epoch, &writes}, `select epoch, writes from {leases} where lease = ?`, id)
	return s.newLease(store.Lease{ID: id, Destination: destination, Epoch: epoch}, lanes, writes), err
}

// splitLease moves some lanes of a lease without claims to a new lease, and returns its ID.
func splitLease(t *state.Tx, id int64, all, moved store.LaneSet) (int64, error) {
	if _, err := t.Exec(`update {leases} set lanes = ? where lease = ?`, int64(all&^moved), id); err != nil {
		return 0, err
	}
	return t.Insert(`lease`, `insert into {leases} (source, lanes, owner, epoch) select source, cast(? as `+t.Bigint()+`), owner, epoch from {leases} where lease = ?`, int64(moved), id)
}

// Release implements store.Session.
func (s *session) Release(ctx context.Context, held store.Lease, keep store.LaneSet) (store.Lease, error) {
	l := s.leases.Get(held)
	if l == nil {
		return store.Lease{}, store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return held, err
	}
	released := l.Lanes &^ keep
	if released == 0 {
		return l.Lease, nil
	}
	var kept *lease
	if l.Lanes&keep != 0 {
		kept = s.newLease(l.Lease, l.Lanes&keep, l.writes.Count()+1)
	}
	drop := func() { s.leases.Drop(l.Lease) }
	w := &storekit.Write{Apply: func() {
		if drop(); kept != nil {
			s.leases.Put(kept.Lease, kept)
		}
	}}
	err := l.moveLanes(ctx, w, drop, func(t *state.Tx) (err error) {
		if err := s.svc.recoverRows(t, l.ID, l.Lanes, false); err != nil {
			return err
		}
		id := l.ID
		if kept != nil {
			if id, err = splitLease(t, l.ID, l.Lanes, released); err != nil {
				return err
			}
		}
		_, err = t.Exec(`update {leases} set owner = null, epoch = epoch + 1 where lease = ?`, id)
		return err
	})
	switch {
	case err != nil:
		return held, err
	case kept == nil:
		return store.Lease{}, nil
	}
	return kept.Lease, nil
}

// Merge implements store.Merger. Leases have no position, so any two idle ones can be merged.
func (s *session) Merge(ctx context.Context, a, b store.Lease) (store.Lease, bool, error) {
	la, lb := s.leases.Get(a), s.leases.Get(b)
	switch {
	case la == nil || lb == nil:
		return a, false, store.ErrFenced
	case la == lb:
		return a, false, errors.New("rowstore: a merge requires two leases")
	}
	first, second := la, lb
	if la.ID > lb.ID { // a fixed lock order prevents deadlocks
		first, second = lb, la
	}
	first.writing.Lock()
	defer first.writing.Unlock()
	second.writing.Lock()
	defer second.writing.Unlock()
	for _, l := range []*lease{la, lb} {
		if err := l.catchUp(ctx); err != nil || !l.idle() {
			return a, false, err
		}
	}
	merged := s.newLease(la.Lease, la.Lanes|lb.Lanes, la.writes.Count()+1)
	w := &storekit.Write{Apply: func() { s.leases.Drop(lb.Lease); s.leases.Put(merged.Lease, merged) }}
	drop := func() { s.leases.Drop(la.Lease); s.leases.Drop(lb.Lease) }
	err := la.moveLanes(ctx, w, drop, func(t *state.Tx) error {
		n, err := t.Exec(`delete from {leases} where lease = ? and epoch = ?`, lb.ID, lb.Epoch)
		if err == nil && n == 0 {
			err = store.ErrFenced
		}
		if err == nil {
			_, err = t.Exec(`update {leases} set lanes = ? where lease = ?`, int64(merged.Lanes), la.ID)
		}
		return err
	})
	if err != nil {
		return a, false, fmt.Errorf("rowstore: merge lease %d into %d: %w", b.ID, a.ID, err)
	}
	return merged.Lease, true, nil
}
