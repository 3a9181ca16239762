package pgstore

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/store"
)

// freeLease is a row of outbox_leases that a session can take.
type freeLease struct {
	id    int64
	lanes store.LaneSet
	clean bool // its last owner released it
}

// Acquire implements store.Session.
func (ses *session) Acquire(ctx context.Context, p store.AcquireParams) (_ []store.Lease, err error) {
	defer ses.db.explain(&err)
	if p.Lanes <= 0 {
		return nil, nil
	}
	ses.acquiring.Lock()
	defer ses.acquiring.Unlock()
	own, dead, err := ses.crashed(ctx)
	if err != nil {
		return nil, err
	}
	known, epochs := []int64{}, []int64{}
	for id, epoch := range ses.leases.Epochs() {
		known, epochs = append(known, id), append(epochs, epoch)
	}
	var taken []*lease
	err = ses.db.inTx(ctx, func(tx pgx.Tx) error {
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
				if err := requeueCrashed(ctx, tx, f.id); err != nil {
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

// freeLeases locks the leases that have no live owner. They include those that this session has
// acquired in an ambiguous commit, and therefore does not know.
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

// split moves some lanes to a new lease with the same position and owner, and returns its ID.
func split(ctx context.Context, tx pgx.Tx, id int64, lanes store.LaneSet) (int64, error) {
	var other int64
	err := tx.QueryRow(ctx, `
		with rest as (update outbox_leases set lanes = lanes & ~$2::bigint where lease = $1 returning *)
		insert into outbox_leases (destination, lanes, owner, owner_lock, epoch, expires_at, base, target, at, top, hi, page, open)
		select destination, $2, owner, owner_lock, epoch, expires_at, base, target, at, top, hi, page, open from rest
		returning lease`, id, mask(lanes)).Scan(&other)
	return other, err
}

// take makes the session the owner of a free lease, and loads its state. It raises the page number to
// the current time, so that no sequence is repeated after a restore or a retirement.
func (ses *session) take(ctx context.Context, tx pgx.Tx, f freeLease, own int64) (*lease, error) {
	l := &lease{fence: fence{db: ses.db, ttl: ses.params.TTL}, log: ses.log, scanner: pageScanner{log: ses.log, reader: newReader()}}
	var pos position
	var open unsettled
	var lanes, writes int64
	err := tx.QueryRow(ctx, `
		update outbox_leases set owner = $2, owner_lock = $3, epoch = epoch + 1, writes = writes + 1,
			expires_at = clock_timestamp() + $4 * interval '1 microsecond', page = greatest(page, (extract(epoch from clock_timestamp()) * 1000000)::bigint)
		where lease = $1
		returning lease, destination, lanes, epoch, writes, base::text, target::text, at, top, hi, page, open,
			(select run from outbox_server)`,
		f.id, ses.params.Relay, own, ses.params.TTL.Microseconds()).
		Scan(&l.ID, &l.Destination, &lanes, &l.Epoch, &writes, &pos.base, &pos.target, &pos.at, &pos.top, &pos.hi, &pos.page, &open, &l.run)
	if err != nil {
		return nil, err
	}
	l.writes.SetCount(writes)
	l.Lanes, l.leaseState = store.LaneSet(lanes), newLeaseState(pos, open.Redo)
	if err := l.loadKeys(ctx, tx); err != nil {
		return nil, err
	}
	return l, l.loadStateRows(ctx, tx)
}

func (l *lease) loadKeys(ctx context.Context, tx pgx.Tx) error {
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
		k := &blockedKey{}
		if err := rows.Scan(&k.key, &k.lane, &k.head, &k.base, &k.target, &k.at, &k.low, &k.starts, &k.batchSize, &k.suspects); err != nil {
			return err
		}
		k.next, k.targetSaved = k.low, k.target != nil
		l.keys.blocked[k.key] = k
	}
	return rows.Err()
}

func (l *lease) loadStateRows(ctx context.Context, tx pgx.Tx) (err error) {
	l.rows.rebased, err = queryRowLanes(ctx, tx, `
		select id, lane from outbox_exceptions
		where destination = $1 and pass and (($2::bigint >> lane::int) & 1) = 1`, l.Destination, mask(l.Lanes))
	if err == nil {
		l.rows.waiting, err = queryRowLanes(ctx, tx, waitingSQL, mask(l.Lanes), l.Destination, nil)
	}
	return err
}

// lockDestination serializes the acquisitions, releases and merges of a destination's leases.
func lockDestination(ctx context.Context, tx pgx.Tx, name string) error {
	_, err := tx.Exec(ctx, `select pg_advisory_xact_lock(hashtextextended('outrider destination ' || $1, 0))`, name)
	if err != nil {
		return fmt.Errorf("pgstore: lock destination %q: %w", name, err)
	}
	return nil
}
