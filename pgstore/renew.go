package pgstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/store"
)

// Renew implements store.Session.
func (m *member) Renew(ctx context.Context, leases []store.Lease) (_ store.Renewal, err error) {
	defer m.db.explain(&err)
	m.connMu.Lock()
	defer m.connMu.Unlock()
	held, r, err := m.connectAndRenew(ctx, leases)
	if err != nil {
		return store.Renewal{}, err
	}
	r.Lost = m.leases.DropLost(leases, held)
	return r, nil
}

// connectAndRenew repeats a renewal once if the lease connection turns out to have been closed while
// it was idle. The caller holds connMu.
func (m *member) connectAndRenew(ctx context.Context, leases []store.Lease) (map[int64]int64, store.Renewal, error) {
	for idle := m.conn; ; {
		if err := m.ensure(ctx); err != nil {
			return nil, store.Renewal{}, err
		}
		held, r, err := m.renew(ctx, leases)
		if err == nil {
			return held, r, nil
		}
		if m.conn != idle || !idle.IsClosed() || ctx.Err() != nil {
			return nil, r, fmt.Errorf("pgstore: renew: %w", err)
		}
	}
}

// renew extends the leases, returns the epochs of those that are still owned, and counts the live
// relays. It tests their locks in shared mode, so that two tests do not mistake each other for the owner.
func (m *member) renew(ctx context.Context, leases []store.Lease) (map[int64]int64, store.Renewal, error) {
	ttl := m.params.TTL.Microseconds()
	held := map[int64]int64{} // epochs
	var ids, gens, recheck []int64
	for _, l := range leases {
		ids = append(ids, l.ID)
		gen := int64(0)
		if have := m.leases.Get(l); have != nil {
			gen = have.writes.Count() >> 5
		}
		gens = append(gens, gen)
	}
	var b pgx.Batch
	b.Queue(heldSQL, ids, gens, m.lock, m.renewBelow()).
		Query(func(rows pgx.Rows) error {
			var id, epoch int64
			var due bool
			_, err := pgx.ForEachRow(rows, []any{&id, &epoch, &due}, func() error {
				held[id] = epoch
				if due {
					recheck = append(recheck, id)
				}
				return nil
			})
			return err
		})
	pooled, xid := pglogin.Pooled(m.conn.PgConn()), uint64(0)
	if pooled {
		xid = m.highestXID()
	}
	b.Queue(extendRelaySQL, m.run, xid, m.lock, pooled, ttl, m.renewBelow()).
		QueryRow(func(row pgx.Row) error {
			var valid bool
			if err := row.Scan(&valid); err != nil || valid {
				return err
			}
			return errors.New("the server no longer has the relay's session")
		})
	r := m.params.Alone()
	seen := map[int64]disconnection{}
	b.Queue(`select lock, lock >= 0 and pg_try_advisory_xact_lock_shared(lock), expires_at < clock_timestamp(),
			(extract(epoch from grace) * 1000000)::bigint, destinations
		from outbox_relays where lock <> $1`, m.lock).
		Query(func(rows pgx.Rows) error {
			var lock, grace int64
			var free, expired bool
			var destinations []string
			_, err := pgx.ForEachRow(rows, []any{&lock, &free, &expired, &grace, &destinations}, func() error {
				switch {
				case free:
					d, ok := m.disconnected[lock]
					if !ok {
						d = disconnection{time.Now(), time.Duration(grace) * time.Microsecond} //nolint:forbidigo // an interval in this process
					}
					seen[lock] = d
				case !expired:
					r.Count(destinations)
				}
				return nil
			})
			return err
		})
	if err := m.conn.SendBatch(ctx, &b).Close(); err != nil {
		if pooled { // a pooler keeps the connection open although the relay has to join again
			_ = m.conn.Close(ctx)
		}
		return nil, store.Renewal{}, err
	}
	m.disconnected = seen
	for _, id := range ids {
		if _, ok := held[id]; !ok {
			recheck = append(recheck, id) // it is lost, or has had many writes since
		}
	}
	if len(recheck) == 0 {
		return held, r, nil
	}
	return held, r, m.extend(ctx, recheck, held)
}

// renewBelow is the remaining time, in microseconds, below which a renewal writes. A relay relies on
// two thirds of the TTL. The margin is for a lease that extend skips because of a commit, which then fails.
func (m *member) renewBelow() int64 { return m.params.TTL.Microseconds() * 5 / 6 }

// extendRelaySQL returns whether the session is still valid, and if so extends the relay's row when that is due.
const extendRelaySQL = `
	with session as (select not $4 or (` + pooledSessionSQL + `) as valid),
	     extended as (
		update outbox_relays set seen_at = clock_timestamp(), expires_at = clock_timestamp() + $5 * interval '1 microsecond'
		from session where valid and lock = $3 and expires_at < clock_timestamp() + $6 * interval '1 microsecond')
	select valid from session`

// heldSQL finds leases by their known write counters, so that dead row versions do not slow it down.
// The limit keeps the planner from joining all versions of a small table.
const heldSQL = `
	select l.lease, l.epoch, l.expires_at < clock_timestamp() + $4 * interval '1 microsecond'
	from unnest($1::bigint[], $2::bigint[]) as k(lease, gen) cross join lateral (
		select * from outbox_leases o where o.lease = k.lease and o.gen between k.gen and k.gen + 1 limit 1) l
	where l.owner_lock = $3`

// extend renews leases that no commit has renewed or is renewing, and updates their entries in held.
func (m *member) extend(ctx context.Context, ids []int64, held map[int64]int64) error {
	ttl := m.params.TTL.Microseconds()
	var b pgx.Batch
	b.Queue(`
		with due as (
			select lease from outbox_leases
			where lease = any($1) and owner_lock = $2
			  and expires_at < clock_timestamp() + $4 * interval '1 microsecond'
			for update skip locked)
		update outbox_leases l set expires_at = clock_timestamp() + $3 * interval '1 microsecond'
		from due where l.lease = due.lease`, ids, m.lock, ttl, m.renewBelow())
	for _, id := range ids {
		delete(held, id)
	}
	b.Queue(`select lease, epoch from outbox_leases where lease = any($1) and owner_lock = $2`, ids, m.lock).
		Query(func(rows pgx.Rows) error {
			var id, epoch int64
			_, err := pgx.ForEachRow(rows, []any{&id, &epoch}, func() error {
				held[id] = epoch
				return nil
			})
			return err
		})
	return m.conn.SendBatch(ctx, &b).Close()
}
