package pgstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// member is a relay's row in outbox_relays, with its lease connection. That connection holds an
// advisory lock, so other relays notice a crash before the leases expire. Behind a pooler it holds
// no lock; see identify.
type member struct {
	db     *database
	params store.JoinParams
	leases storekit.Registry[lease]

	connMu       sync.Mutex // guards the fields below
	conn         *pgx.Conn  // only for renewals
	lock         int64
	run          int64 // the result of serverRun on conn
	left         bool
	disconnected map[int64]disconnection // other relays, by their locks
}

// disconnection describes a relay whose lock is free.
type disconnection struct {
	since time.Time // when that was first noticed
	grace time.Duration
}

// connect opens the lease connection, takes a new lock, and moves the leases to it. After a crash of
// the server, their positions in memory are invalid, so it leaves them to be acquired again. The
// caller holds connMu.
func (m *member) connect(ctx context.Context) error {
	conn, err := m.db.dedicated(ctx)
	if err != nil {
		return connectError(err)
	}
	old := m.lock
	run, err := serverRun(ctx, conn)
	crashed := m.run != 0 && run != m.run
	if err == nil && m.run != 0 && !crashed {
		// After the restore of a machine snapshot, a position in memory would skip new events.
		err = conn.QueryRow(ctx, `select pg_snapshot_xmax(pg_current_snapshot()) < $1::xid8`, m.highestXID()).Scan(&crashed)
	}
	if crashed {
		old = 0
	}
	var lock int64
	var grace time.Duration
	if err == nil {
		lock, grace, err = m.identify(ctx, conn, old)
	}
	if err == nil {
		_, err = conn.Exec(ctx, `
			with old as (delete from outbox_relays where lock = $2 and lock <> $1),
			     moved as (update outbox_leases set owner_lock = $1 where owner_lock = $2 and owner_lock <> $1)
			insert into outbox_relays (lock, relay, destinations, matches, server, grace, expires_at)
			values ($1, $3, $6, $7, (`+serverSQL+`), $5 * interval '1 microsecond', clock_timestamp() + $4 * interval '1 microsecond')
			on conflict (lock) do update set server = excluded.server, seen_at = excluded.seen_at, expires_at = excluded.expires_at`,
			lock, old, m.params.Relay, m.params.TTL.Microseconds(), grace.Microseconds(), m.params.Names(), storekit.StoredMatches(m.params))
	}
	if err != nil {
		_ = conn.Close(context.WithoutCancel(ctx))
		return Explain(fmt.Errorf("pgstore: join: %w", err))
	}
	if crashed {
		m.leases.Clear()
		m.db.cfg.Logger.Warn("the database server recovered from a crash or was restored; reacquiring leases from the stored state", "relay", m.params.Relay)
	}
	m.conn, m.lock, m.run = conn, lock, run
	return nil
}

// highestXID returns the highest transaction ID that a lease has passed, if only in memory.
func (m *member) highestXID() (xid uint64) {
	for _, l := range m.leases.All() {
		l.mu.Lock()
		xid = max(xid, l.pos.read.base.xmax)
		l.mu.Unlock()
	}
	return xid
}

// ensure reconnects if necessary. The caller holds connMu.
func (m *member) ensure(ctx context.Context) error {
	if m.left {
		return errors.New("pgstore: the session is closed")
	}
	if m.conn != nil && !m.conn.IsClosed() {
		if pglogin.Reusable(m.conn) {
			return nil
		}
		_ = m.conn.Close(ctx) // the new connection reports an error that persists
	}
	if err := m.connect(ctx); err != nil {
		return err
	}
	m.db.pool.Reset() // the same fault can affect the other connections
	return nil
}

// crashed returns the member's lock, and those of the relays whose grace period has ended.
func (m *member) crashed(ctx context.Context) (own int64, dead []int64, err error) {
	m.connMu.Lock()
	defer m.connMu.Unlock()
	if err := m.ensure(ctx); err != nil {
		return 0, nil, err
	}
	if _, _, err := m.renew(ctx, nil); err != nil {
		return 0, nil, fmt.Errorf("pgstore: %w", err)
	}
	dead = []int64{}
	for lock, d := range m.disconnected {
		if time.Since(d.since) >= d.grace {
			dead = append(dead, lock)
		}
	}
	return m.lock, dead, nil
}

// follow moves leases that were acquired under the lock own to the current lock, if it has changed since.
func (m *member) follow(ctx context.Context, own int64) error {
	m.connMu.Lock() // not held during the query, because renewals need it
	lock := m.lock
	m.connMu.Unlock()
	if lock == own {
		return nil
	}
	_, err := m.db.pool.Exec(ctx, `update outbox_leases set owner_lock = $1 where owner_lock = $2`, lock, own)
	return err
}

// Leave implements store.Session.
func (m *member) Leave(ctx context.Context) error {
	m.connMu.Lock()
	defer m.connMu.Unlock()
	if m.left {
		return nil
	}
	m.left = true
	if m.conn == nil {
		return nil
	}
	// The remaining leases expire at once, as after a crash. The lease connection can be broken.
	_, err := m.db.pool.Exec(ctx, `
		with gone as (delete from outbox_relays where lock = $1)
		update outbox_leases set expires_at = '-infinity' where owner_lock = $1`, m.lock)
	_ = m.conn.Close(ctx)
	if err == nil {
		_, err = m.db.pool.Exec(ctx, raiseSeenSQL) // lets the next relay detect a restore
	}
	if err != nil {
		return fmt.Errorf("pgstore: leave: %w", err)
	}
	return nil
}
