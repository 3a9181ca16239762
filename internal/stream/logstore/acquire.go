package logstore

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// freeLease is a lease that can be acquired.
type freeLease struct {
	id    int64
	lanes store.LaneSet
	clean bool // its owner released it
}

// Acquire implements store.Session.
func (ses *session) Acquire(ctx context.Context, p store.AcquireParams) ([]store.Lease, error) {
	if p.Lanes <= 0 {
		return nil, nil
	}
	if ses.hasLeft() {
		return nil, ses.db.errorf("acquire leases of %q: the session is closed", p.Destination)
	}
	ses.acquiring.Lock()
	defer ses.acquiring.Unlock()
	var taken []*lease
	err := ses.db.write(ctx, func(t *tx) (err error) {
		taken, err = ses.acquire(t, p)
		return err
	})
	if err == nil {
		err = ses.injectedError()
	}
	if err != nil {
		return nil, ses.db.errorf("acquire leases of %q: %w", p.Destination, err)
	}
	leases := make([]store.Lease, len(taken))
	for i, l := range taken {
		ses.leases.Put(l.Lease, l)
		leases[i] = l.Lease
	}
	return leases, nil
}

func (ses *session) acquire(t *tx, p store.AcquireParams) (taken []*lease, err error) {
	crashed, err := ses.crashed(t)
	if err != nil {
		return nil, err
	}
	free, err := ses.freeLeases(t, p.Destination, crashed)
	if err != nil {
		return nil, err
	}
	for room := p.Lanes; room > 0 && len(free) > 0; free = free[1:] {
		f := free[0]
		if f.lanes.Len() > room {
			if f, err = f.splitOff(t, room); err != nil {
				return nil, err
			}
		}
		l, err := ses.take(t, f)
		if err != nil {
			return nil, err
		}
		taken = append(taken, l)
		room -= f.lanes.Len()
	}
	return taken, ses.deleteStopped(t, crashed)
}

// freeLeases returns the leases of a destination that have no active owner. They include those that
// this session acquired in an ambiguous commit, whose epochs it does not know.
func (ses *session) freeLeases(t *tx, destination string, crashed map[int64]bool) (free []freeLease, err error) {
	known, exists := ses.leases.Epochs(), false
	err = t.rows(func(r *sql.Rows) error {
		var f freeLease
		var lanes, epoch int64
		var owner sql.NullInt64
		var expired bool
		if err := r.Scan(&f.id, &lanes, &owner, &epoch, &expired); err != nil {
			return err
		}
		f.lanes, f.clean, exists = store.LaneSet(lanes), !owner.Valid, true
		if f.clean || expired || crashed[owner.Int64] || owner.Int64 == ses.id && known[f.id] != epoch {
			free = append(free, f)
		}
		return nil
	}, `select lease, lanes, owner_lock, epoch, coalesce(expires_at <= ?, 1) from {leases} where destination = ? order by lease`, t.now, destination)
	if err == nil && !exists {
		err = store.Retired(destination)
	}
	return free, err
}

// splitOff returns a new lease with the first n lanes of f. It fences the previous owner of the
// remaining lanes too, whose settlements would otherwise include the lanes that moved.
func (f freeLease) splitOff(t *tx, n int) (part freeLease, err error) {
	if !f.clean {
		if err := t.queue(`update {leases} set epoch = epoch + 1, expires_at = 0 where lease = ?`, f.id); err != nil {
			return part, err
		}
	}
	part = freeLease{lanes: f.lanes.First(n), clean: f.clean}
	part.id, err = split(t, f.id, f.lanes&^part.lanes, part.lanes)
	return part, err
}

// split moves lanes to a new lease with the same owner and position, and returns its ID.
func split(t *tx, id int64, kept, moved store.LaneSet) (other int64, err error) {
	if err := t.queue(`update {leases} set lanes = ? where lease = ?`, mask(kept), id); err != nil {
		return 0, err
	}
	err = t.queue(`
		insert into {leases} (destination, lanes, owner, owner_lock, epoch, expires_at, base, page, open)
		select destination, ?, owner, owner_lock, epoch, expires_at, base, page, open from {leases} where lease = ?`, mask(moved), id)
	if err == nil {
		err = t.row([]any{&other}, `select {last_insert_id}`)
	}
	return other, err
}

// take makes the session the owner of a lease. Page numbers continue from the current time.
// Otherwise they would repeat after a restore, or for a destination that was retired and added
// again, and consumers would discard the events as duplicates.
func (ses *session) take(t *tx, f freeLease) (*lease, error) {
	err := t.queue(`
		update {leases} set owner = ?, owner_lock = ?, epoch = epoch + 1, writes = writes + 1, expires_at = ?, page = {greatest}(page, ?)
		where lease = ?`, ses.name, ses.id, t.after(ses.params.TTL), t.now, f.id)
	if err != nil {
		return nil, err
	}
	return ses.loadLease(t, f.id, f.clean)
}

// loadLease builds the state of a lease from the database, and requeues its unsettled claims.
func (ses *session) loadLease(t *tx, id int64, clean bool) (*lease, error) {
	l := newLease(ses)
	var lanes, writes int64
	converted := t.dialect.pick(`0`, `exists (select 1 from outbox_stream where cast(converted as binary) = destination)`)
	err := t.row([]any{&l.ID, &l.Destination, &lanes, &l.Epoch, &writes, &l.done, &l.page, &l.converted},
		`select lease, destination, lanes, epoch, writes, base, page, `+converted+` from {leases} where lease = ?`, id)
	if err != nil {
		return nil, err
	}
	l.Lanes, l.read, l.saved = store.LaneSet(lanes), l.done, l.done
	l.writes.SetCount(writes)
	if l.redo, err = requeue(t, l.Lease, clean); err != nil {
		return nil, err
	}
	l.inherited = l.redo
	for _, p := range l.redo {
		l.page = max(l.page, p.Page)
	}
	if err := l.loadKeys(t); err != nil {
		return nil, err
	}
	err = t.rows(func(r *sql.Rows) error {
		var id int64
		err := r.Scan(&id)
		l.waiting[id] = struct{}{}
		return err
	}, waitingSQL, l.Destination, mask(l.Lanes))
	if err != nil {
		return nil, err
	}
	return l, l.findSuccessors(t)
}

// requeue makes all that a lease had in flight claimable again, and returns the pages to read
// again. Unless clean is true, it counts a crash.
func requeue(t *tx, l store.Lease, clean bool) ([]page, error) {
	var doc []byte
	if err := t.row([]any{&doc}, `select open from {leases} where lease = ?`, l.ID); err != nil {
		return nil, err
	}
	var pages unsettled
	if err := json.Unmarshal(doc, &pages); err != nil {
		return nil, fmt.Errorf("lease %d: decode unsettled claims: %w", l.ID, err)
	}
	pages = storekit.Requeue(pages, clean)
	doc, err := json.Marshal(pages)
	if err != nil {
		return nil, err
	}
	if err := t.queue(`update {leases} set open = ? where lease = ?`, string(doc), l.ID); err != nil {
		return nil, err
	}
	return pages.Redo, requeueDue(t, l, clean)
}

// inLanes selects the rows of a lease. Its arguments are the destination and the mask of the lanes.
const inLanes = `destination = ?1 and ((?2 >> lane) & 1) = 1`

// requeueDue is the part of requeue for Due claims.
func requeueDue(t *tx, l store.Lease, clean bool) error {
	var inFlight int
	err := t.row([]any{&inFlight}, `
		select (select count(*) from {exceptions} where `+inLanes+` and state = 'PUBLISHING') +
		       (select coalesce(sum(in_hand), 0) from {held_keys} where `+inLanes+`)`, l.Destination, mask(l.Lanes))
	if err != nil || inFlight == 0 {
		return err
	}
	var batchSize sql.NullInt64 // NULL keeps the stored size
	crashes := 0
	if !clean {
		batchSize, crashes = sql.NullInt64{Int64: int64(storekit.RecoveryBatchSize(inFlight)), Valid: true}, 1
	}
	// MySQL evaluates assignments in order, so each column is read before it is reset.
	const recovery = `starts = starts + alone * ?3, together = coalesce(?4, together), alone = 0 where ` + inLanes
	err = t.queue(`update {exceptions} set state = 'WAITING', due_at = {least}(coalesce(due_at, ?5), ?5), `+recovery+` and state = 'PUBLISHING'`,
		l.Destination, mask(l.Lanes), crashes, batchSize, t.now)
	if err != nil {
		return err
	}
	return t.queue(`update {held_keys} set again = {greatest}(again, in_hand_to), in_hand = 0, in_hand_to = 0, `+recovery+` and in_hand > 0`,
		l.Destination, mask(l.Lanes), crashes, batchSize)
}

func (l *lease) loadKeys(t *tx) error {
	err := t.queue(`delete from {held_keys} where `+inLanes+` and joined > 0 and joined <= ?3`, l.Destination, mask(l.Lanes), l.done)
	if err != nil {
		return err
	}
	return t.rows(func(r *sql.Rows) error {
		k := &blockedKey{suspended: true, inherited: true}
		var joined int64
		err := r.Scan(&k.key, &k.lane, &k.head.id, &k.head.pos, &k.at, &k.redeliverTo, &k.starts, &k.batchSize, &k.page, &joined)
		l.page = max(l.page, k.page)
		if joined > 0 {
			l.rejoined[k.key], l.rejoinSaved[k.key] = joined, true
		} else {
			l.blocked[k.key] = k
		}
		return err
	}, `select event_key, lane, coalesce(head, 0), case when head is null then 0 else {head_position} end, at, again, starts, together, page, joined
		from {held_keys} where `+inLanes, l.Destination, mask(l.Lanes))
}

// findSuccessors unblocks the keys that have neither a head nor skipped events. It assumes that a
// key with a head has skipped events, which saves a query for each.
func (l *lease) findSuccessors(t *tx) error {
	for _, k := range l.blocked {
		k.last = l.done
		if k.hasHead() {
			continue
		}
		found := false
		successors := span{after: k.at, upTo: l.done, key: k.key, need: func() (int, int) { return 0, 0 }}
		_, err := l.db.log.read(t.ctx, successors, func(*row) bool {
			found = true
			return false
		})
		if err != nil {
			return err
		}
		if !found {
			k.last = 0
		}
		if !l.rejoin(k) {
			continue
		}
		delete(l.rejoined, k.key)
		if err := l.deleteKey(t, k.key); err != nil {
			return err
		}
		// An operator may have skipped its head while the lease had no owner.
		if err := l.resumeKey(t, k.key); err != nil {
			return err
		}
	}
	return nil
}

// Release implements store.Session.
func (ses *session) Release(ctx context.Context, held store.Lease, keep store.LaneSet) (store.Lease, error) {
	l := ses.leases.Get(held)
	if l == nil {
		return store.Lease{}, store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return held, err
	}
	if l.Lanes&^keep == 0 {
		return l.Lease, nil
	}
	l.mu.Lock()
	done := l.done
	keys := copyKeys(l.unsavedKeys(done))
	l.mu.Unlock()
	var kept *lease
	drop := func() { ses.leases.Drop(l.Lease) }
	w := &storekit.Write{Apply: func() {
		if drop(); kept != nil {
			ses.leases.Put(kept.Lease, kept)
		}
	}}
	err := l.move(ctx, w, drop, func(t *tx) (err error) {
		if err := l.update(t, `, base = {greatest}(base, ?)`, done); err != nil {
			return err
		}
		if err := l.putKeys(t, keys); err != nil {
			return err
		}
		kept, err = l.release(t, l.Lanes&keep)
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

// release frees all lanes except keep, and returns the new state of the lease if it has lanes left.
// Its unsettled events are claimed again.
func (l *lease) release(t *tx, keep store.LaneSet) (kept *lease, err error) {
	freed := store.Lease{ID: l.ID, Destination: l.Destination, Lanes: l.Lanes &^ keep}
	if keep != 0 {
		if freed.ID, err = split(t, l.ID, keep, freed.Lanes); err != nil {
			return nil, err
		}
	}
	if err := t.queue(`update {leases} set owner = null, owner_lock = null, expires_at = null, epoch = epoch + 1 where lease = ?`, freed.ID); err != nil {
		return nil, err
	}
	if _, err := requeue(t, freed, true); err != nil || keep == 0 {
		return nil, err
	}
	return l.ses.loadLease(t, l.ID, true)
}
