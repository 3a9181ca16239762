package pgstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

func isCode(err error, code string) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == code
}

// freeLease is a row of outbox_leases that may be taken.
type freeLease struct {
	id    int64
	lanes store.LaneSet
	clean bool // given back, not left behind
}

// Acquire implements store.Session.
func (ses *session) Acquire(ctx context.Context, p store.AcquireParams) (_ []store.Lease, err error) {
	defer ses.st.explain(&err)
	if p.Lanes <= 0 {
		return nil, nil
	}
	ses.acquiring.Lock()
	defer ses.acquiring.Unlock()
	own, dead, err := ses.look(ctx)
	if err != nil {
		return nil, err
	}
	known, epochs := []int64{}, []int64{}
	for id, epoch := range ses.leases.Epochs() {
		known, epochs = append(known, id), append(epochs, epoch)
	}
	var taken []*lease
	err = ses.st.inTx(ctx, func(tx pgx.Tx) error {
		taken = nil
		if err := lockDestination(ctx, tx, p.Destination); err != nil {
			return err
		}
		free, err := freeLeases(ctx, tx, p.Destination, dead, own, known, epochs)
		if err != nil {
			return err
		}
		if len(free) == 0 {
			return missing(ctx, tx, p.Destination)
		}
		for room := p.Lanes; room > 0 && len(free) > 0; free = free[1:] {
			f := free[0]
			if !f.clean {
				if err := bury(ctx, tx, f.id); err != nil {
					return err
				}
			}
			if n := f.lanes.Len(); n > room {
				if f.id, err = split(ctx, tx, f.id, f.lanes.First(room)); err != nil {
					return err
				}
				f.lanes = f.lanes.First(room)
			}
			l, err := ses.take(ctx, tx, f, own)
			if err != nil {
				return err
			}
			taken = append(taken, l)
			room -= f.lanes.Len()
		}
		return nil
	})
	if err == nil {
		err = ses.follow(ctx, own)
	}
	if err != nil {
		return nil, fmt.Errorf("pgstore: acquire leases of %q: %w", p.Destination, err)
	}
	out := make([]store.Lease, len(taken))
	for i, l := range taken {
		ses.leases.Put(l.Lease, l)
		out[i] = l.Lease
	}
	return out, nil
}

// follow moves what was acquired under a lock to the session's present one, where its
// connection was made anew meanwhile.
func (ses *session) follow(ctx context.Context, own int64) error {
	ses.connMu.Lock() // not for longer: renewals need it
	lock := ses.lock
	ses.connMu.Unlock()
	if lock == own {
		return nil
	}
	_, err := ses.st.pool.Exec(ctx, `update outbox_leases set owner_lock = $1 where owner_lock = $2`, lock, own)
	return err
}

// freeLeases finds the leases of a destination that nobody holds. One of this
// session's own that it does not know is one that an earlier call has acquired
// without hearing so.
func freeLeases(ctx context.Context, tx pgx.Tx, destination string, dead []int64, own int64, known, epochs []int64) ([]freeLease, error) {
	rows, err := tx.Query(ctx, `
		select lease, lanes, owner_lock is null from outbox_leases
		where destination = $1
		  and (owner_lock is null or expires_at < clock_timestamp() or owner_lock = any($2)
		       or owner_lock = $3 and (lease, epoch) not in (select * from unnest($4::bigint[], $5::bigint[])))
		order by lease for update`, destination, dead, own, known, epochs)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(r pgx.CollectableRow) (f freeLease, err error) {
		var lanes int64
		err = r.Scan(&f.id, &lanes, &f.clean)
		f.lanes = store.LaneSet(lanes)
		return f, err
	})
}

// split moves some lanes of a lease to a new one that stands at the same place
// and has the same owner, and returns its id.
func split(ctx context.Context, tx pgx.Tx, id int64, lanes store.LaneSet) (int64, error) {
	var other int64
	err := tx.QueryRow(ctx, `
		with rest as (update outbox_leases set lanes = lanes & ~$2::bigint where lease = $1 returning *)
		insert into outbox_leases (destination, lanes, owner, owner_lock, epoch, expires_at, base, target, at, top, hi, page, open)
		select destination, $2, owner, owner_lock, epoch, expires_at, base, target, at, top, hi, page, open from rest
		returning lease`, id, mask(lanes)).Scan(&other)
	return other, err
}

// take makes a free lease the session's own and reads where it stands. Pages are numbered
// from the time on: in a database that was restored from a copy, or for a destination that
// was retired and is back, they would come again otherwise, and consumers drop what has them.
func (ses *session) take(ctx context.Context, tx pgx.Tx, f freeLease, own int64) (*lease, error) {
	l := &lease{ses: ses, held: map[string]*heldKey{}, waiting: laned{}, inHand: laned{}, pass: laned{}, counts: map[string]int{}, reader: newReader()}
	var base string
	var target *string
	var doc []byte
	var lanes, writes int64
	err := tx.QueryRow(ctx, `
		update outbox_leases set owner = $2, owner_lock = $3, epoch = epoch + 1, writes = writes + 1,
			expires_at = clock_timestamp() + $4 * interval '1 microsecond', page = greatest(page, (extract(epoch from clock_timestamp()) * 1000000)::bigint)
		where lease = $1
		returning lease, destination, lanes, epoch, writes, base::text, target::text, at, top, hi, page, open,
			(select run from outbox_server)`,
		f.id, ses.params.Relay, own, ses.params.TTL.Microseconds()).
		Scan(&l.ID, &l.Destination, &lanes, &l.Epoch, &writes, &base, &target,
			&l.done.at, &l.done.top, &l.done.hi, &l.done.page, &doc, &l.run)
	if err != nil {
		return nil, err
	}
	l.writes.SetCount(writes)
	l.Lanes = store.LaneSet(lanes)
	if l.done.base, err = parseSnapshot(base); err != nil {
		return nil, err
	}
	if target != nil {
		t, err := parseSnapshot(*target)
		if err != nil {
			return nil, err
		}
		l.done.target = &t
	}
	var h hand
	if err := json.Unmarshal(doc, &h); err != nil {
		return nil, fmt.Errorf("lease %d: decode unsettled claims: %w", l.ID, err)
	}
	l.redo = h.Redo
	l.read, l.saved = l.done, l.done.base.xmax
	return l, l.load(ctx, tx)
}

// bury frees the lease of an owner that is gone. It is fenced as a whole, before
// a part of it is taken: what the owner might still write of the rest would be
// of the part as well.
//
// That is a death, unless the server has been started since the owner connected.
// All have lost their connections then, and it may be alive and just not be
// back: no event is to blame.
func bury(ctx context.Context, tx pgx.Tx, id int64) error {
	var destination string
	var lanes int64
	var restarted bool
	err := tx.QueryRow(ctx, `
		select destination, lanes, exists (
			select from outbox_relays r where r.lock = l.owner_lock and r.server is distinct from (`+serverSQL+`))
		from outbox_leases l where lease = $1`, id).Scan(&destination, &lanes, &restarted)
	if err != nil {
		return err
	}
	if restarted {
		return giveBack(ctx, tx, id, destination, store.LaneSet(lanes))
	}
	if err := free(ctx, tx, id, false); err != nil {
		return err
	}
	return recoverExceptions(ctx, tx, destination, lanes)
}

// free takes a lease from its owner. clean says that no process died with what it
// has in hand.
func free(ctx context.Context, tx pgx.Tx, id int64, clean bool) error {
	var doc []byte
	if err := tx.QueryRow(ctx, `select open from outbox_leases where lease = $1`, id).Scan(&doc); err != nil {
		return err
	}
	var h hand
	if err := json.Unmarshal(doc, &h); err != nil {
		return fmt.Errorf("lease %d: decode unsettled claims: %w", id, err)
	}
	doc, err := json.Marshal(storekit.Requeue(h, clean))
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `
		update outbox_leases set owner = null, owner_lock = null, expires_at = null, epoch = epoch + 1, open = $2
		where lease = $1`, id, doc)
	return err
}

// recoverExceptions makes due again what the former owner had in hand of them
// when it died, in pieces.
func recoverExceptions(ctx context.Context, tx pgx.Tx, destination string, lanes int64) error {
	var n int
	err := tx.QueryRow(ctx, `
		select (select count(*) from outbox_exceptions
		        where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and state = 'PUBLISHING') +
		       (select coalesce(sum(in_hand), 0) from outbox_held_keys
		        where destination = $1 and (($2::bigint >> lane::int) & 1) = 1)`,
		destination, lanes).Scan(&n)
	if err != nil || n == 0 {
		return err
	}
	_, err = tx.Exec(ctx, `
		update outbox_exceptions set state = 'WAITING', due_at = least(due_at, clock_timestamp()),
			starts = starts + alone::int, together = $3, alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and state = 'PUBLISHING'`,
		destination, lanes, storekit.RecoveryBatchSize(n))
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `
		update outbox_held_keys set suspects = in_hand, in_hand = 0,
			starts = starts + alone::int, together = $3, alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and in_hand > 0`,
		destination, lanes, storekit.RecoveryBatchSize(n))
	return err
}

// load reads the lease's held keys, and which exceptions wait.
func (l *lease) load(ctx context.Context, tx pgx.Tx) error {
	rows, err := tx.Query(ctx, `
		select event_key, lane, coalesce(head, 0), base::text, target::text, at, coalesce(low, 0),
		       starts, together, suspects
		from outbox_held_keys where destination = $1 and (($2::bigint >> lane::int) & 1) = 1`,
		l.Destination, mask(l.Lanes))
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		k := &heldKey{}
		var base string
		var target *string
		if err := rows.Scan(&k.key, &k.lane, &k.head, &base, &target, &k.at, &k.low, &k.starts, &k.together, &k.suspects); err != nil {
			return err
		}
		k.next = k.low
		if k.base, err = parseSnapshot(base); err != nil {
			return err
		}
		if target != nil {
			t, err := parseSnapshot(*target)
			if err != nil {
				return err
			}
			k.target, k.noted = &t, true
		}
		l.held[k.key] = k
	}
	if err := rows.Err(); err != nil {
		return err
	}
	if err := l.loadPassed(ctx, tx); err != nil {
		return err
	}
	res, err := tx.Query(ctx, waitingSQL, mask(l.Lanes), l.Destination, nil)
	if err != nil {
		return err
	}
	l.waiting, err = collectLaned(res)
	return err
}

// loadPassed reads which events a rebase has put in front of the lease though
// they are none of its business any more.
func (l *lease) loadPassed(ctx context.Context, tx pgx.Tx) error {
	rows, err := tx.Query(ctx, `
		select id, lane from outbox_exceptions
		where destination = $1 and pass and (($2::bigint >> lane::int) & 1) = 1`, l.Destination, mask(l.Lanes))
	if err != nil {
		return err
	}
	l.pass, err = collectLaned(rows)
	return err
}

// collectLaned reads ids with their lanes.
func collectLaned(rows pgx.Rows) (laned, error) {
	ids := laned{}
	var id int64
	var lane int
	_, err := pgx.ForEachRow(rows, []any{&id, &lane}, func() error { ids[id] = lane; return nil })
	return ids, err
}

// Release implements store.Session.
func (ses *session) Release(ctx context.Context, sl store.Lease, keep store.LaneSet) (_ store.Lease, err error) {
	defer ses.st.explain(&err)
	l := ses.leases.Get(sl)
	if l == nil {
		return store.Lease{}, store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return sl, err
	}
	give := l.Lanes &^ keep
	rest := l.Lanes & keep
	if give == 0 {
		return l.Lease, nil
	}
	l.move(&storekit.Write{Apply: func() { l.keep(rest) }})
	err = ses.st.inTx(ctx, func(tx pgx.Tx) error {
		if err := lockDestination(ctx, tx, l.Destination); err != nil {
			return err
		}
		tag, err := tx.Exec(ctx, `
			update outbox_leases set writes = writes + 1
			where lease = $1 and epoch = $2 and owner_lock is not null and writes = $3`, l.ID, l.Epoch, l.writes.Count())
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return store.ErrFenced
		}
		id := l.ID
		if rest != 0 {
			if id, err = split(ctx, tx, l.ID, give); err != nil {
				return err
			}
		}
		return giveBack(ctx, tx, id, l.Destination, give)
	})
	l.moved(err)
	if err != nil {
		return sl, fmt.Errorf("pgstore: release lanes of lease %d: %w", l.ID, err)
	}
	if rest == 0 {
		ses.leases.Drop(sl)
		return store.Lease{}, nil
	}
	return l.Lease, nil
}

// giveBack frees a lease so that no death is counted.
func giveBack(ctx context.Context, tx pgx.Tx, id int64, destination string, lanes store.LaneSet) error {
	if err := free(ctx, tx, id, true); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, `
		update outbox_exceptions set state = 'WAITING', due_at = least(due_at, clock_timestamp()), alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and state = 'PUBLISHING'`,
		destination, mask(lanes)); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `
		update outbox_held_keys set in_hand = 0, alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and in_hand > 0`,
		destination, mask(lanes))
	return err
}
