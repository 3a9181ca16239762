package pgstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/storekit"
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

// renew extends the relay's row and its leases once a third of their time has passed. It returns the
// epochs of the leases that are still owned, and counts the live relays.
func (m *member) renew(ctx context.Context, leases []store.Lease) (map[int64]int64, store.Renewal, error) {
	s, err := m.readState(ctx, leases)
	if err != nil {
		return nil, store.Renewal{}, err
	}
	r, err := m.countRelays(s.others)
	if err != nil {
		return nil, r, err
	}
	held := map[int64]int64{}
	var due []int64
	for _, l := range leases {
		if epoch, ok := s.lasting[l.ID]; ok {
			held[l.ID] = epoch
		} else {
			due = append(due, l.ID) // or it is lost, or has had many writes since
		}
	}
	if s.due || len(due) > 0 {
		r.Shortfall, err = m.extend(ctx, due, held)
	}
	return held, r, err
}

// promised is the time for which a lease must last after a renewal.
func (m *member) promised() time.Duration { return m.params.TTL * 2 / 3 }

// memberState is what a renewal reads.
type memberState struct {
	due     bool            // the relay's row must be extended
	lasting map[int64]int64 // the epochs of the leases that need no extension
	others  []otherRelay
}

// otherRelay is a row of outbox_relays.
type otherRelay struct {
	Lock          int64
	Free, Expired bool
	Grace         time.Duration
	Destinations  []string
	Matches       string
}

// lastingSQL finds leases by their known write counters, so that dead row versions do not slow it down.
// The limit keeps the planner from joining all versions of a small table.
const lastingSQL = `
	select json_object_agg(l.lease, l.epoch)
	from unnest($1::bigint[], $2::bigint[]) as k(lease, gen) cross join lateral (
		select * from outbox_leases o where o.lease = k.lease and o.gen between k.gen and k.gen + 1 limit 1) l
	where l.owner_lock = $3 and l.expires_at >= clock_timestamp() + $4 * interval '1 microsecond'`

// memberStateSQL tests the locks in shared mode, so that two tests do not mistake each other for the owner.
// On a read-only connection a write is always due, because its error replaces the connections.
var memberStateSQL = `
	select not $5 or (` + pooledSessionSQL + `),
		current_setting('transaction_read_only')::bool
			or exists (select from outbox_relays where lock = $3 and expires_at < clock_timestamp() + $4 * interval '1 microsecond'),
		(` + lastingSQL + `),
		(select json_agg(json_build_object('Lock', lock, 'Free', lock >= 0 and pg_try_advisory_xact_lock_shared(lock),
			'Expired', expires_at < clock_timestamp(), 'Grace', (extract(epoch from grace) * 1e9)::bigint, 'Destinations', destinations,
			'Matches', matches))
		 from outbox_relays where lock <> $3)`

func (m *member) readState(ctx context.Context, leases []store.Lease) (s memberState, err error) {
	ids, gens := make([]int64, len(leases)), make([]int64, len(leases))
	for i, l := range leases {
		ids[i] = l.ID
		if have := m.leases.Get(l); have != nil {
			gens[i] = have.writes.Count() >> 5
		}
	}
	pooled, xid := pglogin.Pooled(m.conn.PgConn()), uint64(0)
	if pooled {
		xid = m.highestXID()
	}
	var valid bool
	err = m.conn.QueryRow(ctx, memberStateSQL, ids, gens, m.lock, m.promised().Microseconds(), pooled, m.run, xid).
		Scan(&valid, &s.due, &s.lasting, &s.others)
	if err == nil && !valid {
		err = errors.New("the server no longer has the relay's session")
	}
	if err != nil && pooled { // a pooler keeps the connection open although the relay has to join again
		_ = m.conn.Close(ctx)
	}
	return s, err
}

// countRelays counts the live relays, and records the disconnected ones.
func (m *member) countRelays(others []otherRelay) (store.Renewal, error) {
	r, disconnected := m.params.Alone(), map[int64]disconnection{}
	for _, other := range others {
		switch {
		case other.Free:
			d, ok := m.disconnected[other.Lock]
			if !ok {
				d = disconnection{time.Now(), other.Grace} //nolint:forbidigo // an interval in this process
			}
			disconnected[other.Lock] = d
		case !other.Expired:
			r.Count(other.Destinations)
		}
		if !other.Expired {
			if err := storekit.AddMatches(&r, other.Matches, !other.Free); err != nil {
				return r, err
			}
		}
	}
	m.disconnected = disconnected
	return r, nil
}

// extendSQL gives all rows the same expiry, so that they become due together. It returns the
// remaining microseconds of each lease that is still owned.
const extendSQL = `
	with relay as (
		update outbox_relays set seen_at = clock_timestamp(), expires_at = statement_timestamp() + $3 * interval '1 microsecond' where lock = $2),
	unlocked as (select lease from outbox_leases where lease = any($1) and owner_lock = $2 for update skip locked),
	extended as (
		update outbox_leases l set expires_at = statement_timestamp() + $3 * interval '1 microsecond'
		from unlocked where l.lease = unlocked.lease returning l.lease, l.expires_at)
	select lease, epoch, (extract(epoch from greatest(e.expires_at, l.expires_at, statement_timestamp()) - statement_timestamp()) * 1e6)::bigint
	from outbox_leases l left join extended e using (lease) where lease = any($1) and owner_lock = $2`

// extend gives the relay's row and some leases a full TTL, and adds those that are still owned to held.
// It does not wait for a lease that a commit has locked. That commit can fail, so it returns store.Renewal.Shortfall.
func (m *member) extend(ctx context.Context, ids []int64, held map[int64]int64) (shortfall time.Duration, _ error) {
	rows, err := m.conn.Query(ctx, extendSQL, ids, m.lock, m.params.TTL.Microseconds())
	if err != nil {
		return 0, err
	}
	var id, epoch, remaining int64
	_, err = pgx.ForEachRow(rows, []any{&id, &epoch, &remaining}, func() error {
		held[id], shortfall = epoch, max(shortfall, m.promised()-time.Duration(remaining)*time.Microsecond)
		return nil
	})
	return shortfall, err
}
