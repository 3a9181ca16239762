package pgstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// session is one relay's membership. It holds an advisory lock on a connection
// of its own: when that connection ends, the lock is free, and others know that
// the relay is gone without waiting for its leases to expire. Behind a pooler it
// holds no lock; see identify.
type session struct {
	st     *Store
	params store.JoinParams
	leases storekit.Registry[lease]

	acquiring sync.Mutex // held by Acquire: what it has taken is known before it looks again

	// conn carries Renew alone; connMu also guards lock and gone.
	connMu sync.Mutex
	conn   *pgx.Conn
	lock   int64
	run    int64 // of the server, when the connection was made
	left   bool
	// gone is the relays whose lock was found free, by its number.
	gone map[int64]departed
}

// departed is a relay whose connection has ended.
type departed struct {
	since time.Time // when that was first noticed
	grace time.Duration
}

// Join implements store.Store.
func (s *Store) Join(ctx context.Context, p store.JoinParams) (_ store.Session, err error) {
	defer s.explain(&err)
	if p.TTL <= 0 || p.Grace <= 0 {
		return nil, errors.New("pgstore: JoinParams.TTL and Grace are required")
	}
	if s.cfg.Inspect {
		return nil, errors.New("pgstore: a relay cannot join a store opened with Config.Inspect")
	}
	if err := s.checkSchema(ctx); err != nil {
		return nil, err
	}
	if err := s.view().checkSource(ctx, true); err != nil {
		return nil, err
	}
	s.joined.Store(true)
	if err := s.checkPartitions(ctx); err != nil {
		return nil, fmt.Errorf("pgstore: %w", err)
	}
	if err := s.deliveryLog.Check(ctx, overrideConn(s.pool)); err != nil {
		return nil, fmt.Errorf("pgstore: %w", err)
	}
	ses := &session{st: s, params: p, gone: map[int64]departed{}}
	if !p.Again {
		for _, d := range p.Destinations {
			if err := s.addDestination(ctx, d); err != nil {
				return nil, err
			}
		}
	}
	ses.connMu.Lock()
	defer ses.connMu.Unlock()
	if err := ses.connect(ctx); err != nil {
		return nil, err
	}
	return ses, nil
}

// checkSchema makes sure that the tables are as this program expects them.
func (s *Store) checkSchema(ctx context.Context) error {
	db := stdlib.OpenDBFromPool(s.pool)
	defer db.Close()
	if err := migrate.Check(ctx, db, migrate.Options{Dialect: outrider.Postgres, Schema: s.cfg.Schema}); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	warnings, err := s.view().publicationWarnings(ctx)
	if err != nil {
		return fmt.Errorf("pgstore: check publications: %w", err)
	}
	for _, w := range warnings {
		s.cfg.Logger.Warn("the schema does not support logical replication", "hint", w)
	}
	if !s.cfg.Doorbell {
		return nil
	}
	var there bool
	if err := s.pool.QueryRow(ctx, `select to_regclass('outbox_doorbell') is not null`).Scan(&there); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	if !there {
		return outrider.WithHint(errors.New("pgstore: the doorbell (LISTEN/NOTIFY wake-up) is enabled, but its trigger is missing"),
			"create it with: outrider migrate doorbell on --db DSN")
	}
	return nil
}

// checkSource compares the cluster with the one that the positions belong to.
// Ids are those that the sequence has given out: one in a row may have been
// written by hand, and be far beyond. note: what was never noted is noted now, as
// a relay's joining does; who only looks may not be allowed to write.
func (v view) checkSource(ctx context.Context, note bool) error {
	// What was seen is read first: others go on, and raise it meanwhile.
	var seenSystem string
	var seenXid, seenID uint64
	err := v.q.QueryRow(ctx, `
		select system_identifier, seen_xid, seen_id from outbox_source`).Scan(&seenSystem, &seenXid, &seenID)
	first := errors.Is(err, pgx.ErrNoRows)
	if err != nil && !first {
		return Explain(fmt.Errorf("pgstore: outbox_source: %w", err))
	}
	var system string
	var xid, lastID uint64
	err = v.q.QueryRow(ctx, `
		select (select system_identifier::text from pg_control_system()),
		       pg_snapshot_xmax(pg_current_snapshot()),
		       (select last_value from outbox_events_id_seq)`).Scan(&system, &xid, &lastID)
	if err != nil {
		return Explain(fmt.Errorf("pgstore: read the cluster identity: %w", err))
	}
	if first && !note {
		return nil
	}
	if first {
		if _, err := v.q.Exec(ctx, `
			insert into outbox_source (system_identifier, seen_xid, seen_id) values ($1, $2::xid8, $3)
			on conflict (only_row) do nothing`, system, xid, lastID); err != nil {
			return Explain(fmt.Errorf("pgstore: outbox_source: %w", err))
		}
		return nil
	}
	const rebase = "delivery is paused until the positions are rebased: stop all relays, review the pending events with `outrider rebase --dry-run`, then run `outrider rebase`"
	switch {
	case system != seenSystem:
		return outrider.WithHint(restoredError{fmt.Errorf("pgstore: the database was restored or copied: this is cluster %s, but the stored positions belong to another cluster (%s)", system, seenSystem)},
			fmt.Sprintf("%s. Only after pg_upgrade, run this instead: update %s set system_identifier = '%s'", rebase, pgschema.Qualify(v.cfg.Schema, "outbox_source"), system))
	case xid < seenXid:
		return outrider.WithHint(restoredError{fmt.Errorf("pgstore: the database was restored: its transaction ids went backward from %d to %d", seenXid, xid)},
			rebase)
	case lastID < seenID:
		return outrider.WithHint(fmt.Errorf("pgstore: the sequence outbox_events_id_seq went backward from %d to %d: new events would sort before old ones", seenID, lastID),
			fmt.Sprintf("advance the sequence: select setval('%s', %d)", strings.ReplaceAll(pgschema.Qualify(v.cfg.Schema, "outbox_events_id_seq"), "'", "''"), seenID))
	}
	return nil
}

// sameSource sees to it that a new connection leads to the cluster that the positions
// belong to: under a relay that goes on, the address may come to mean a copy, in which
// transaction ids say something else.
func (s *Store) sameSource(ctx context.Context, conn *pgx.Conn) error {
	if !s.joined.Load() {
		return nil
	}
	return view{s, conn}.checkSource(ctx, false)
}

// addDestination makes a destination known that is not yet.
func (s *Store) addDestination(ctx context.Context, d store.Destination) error {
	return s.inTx(ctx, func(tx pgx.Tx) error {
		if err := lockDestination(ctx, tx, d.Name); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `select pg_advisory_xact_lock_shared(`+retentionLock+`)
			where not exists (select from outbox_leases where destination = $1)`, d.Name); err != nil {
			return Explain(fmt.Errorf("pgstore: register destination %q: %w", d.Name, err))
		}
		base := `pg_current_snapshot()`
		hi := `coalesce((select max(id) from outbox_events), 0)`
		if d.FromEarliest {
			base, hi = `'3:3:'::pg_snapshot`, `0`
		}
		tag, err := tx.Exec(ctx, `
			insert into outbox_leases (destination, lanes, base, hi)
			select $1, -1, `+base+`, `+hi+`
			where not exists (select from outbox_leases where destination = $1)`, d.Name)
		if err != nil {
			return Explain(fmt.Errorf("pgstore: register destination %q: %w", d.Name, err))
		}
		if tag.RowsAffected() > 0 && !d.FromEarliest {
			if _, err := tx.Exec(ctx, recordStartSQL, d.Name); err != nil {
				return Explain(fmt.Errorf("pgstore: record the start of destination %q: %w", d.Name, err))
			}
			var passed int64
			if err := tx.QueryRow(ctx, `select count(*) from (select from outbox_events limit 10000) e`).Scan(&passed); err != nil {
				return Explain(fmt.Errorf("pgstore: register destination %q: %w", d.Name, err))
			}
			store.SayNew(s.cfg.Logger, d.Name, passed)
		}
		return nil
	})
}

// lockDestination serialises what splits, joins and hands out leases.
func lockDestination(ctx context.Context, tx pgx.Tx, name string) error {
	_, err := tx.Exec(ctx, `select pg_advisory_xact_lock(hashtextextended('outrider destination ' || $1, 0))`, name)
	if err != nil {
		return fmt.Errorf("pgstore: lock destination %q: %w", name, err)
	}
	return nil
}

// inTx runs f in a READ COMMITTED transaction.
func (s *Store) inTx(ctx context.Context, f func(pgx.Tx) error) error {
	tx, err := s.pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return connectError(err)
	}
	defer tx.Rollback(context.WithoutCancel(ctx)) // after a commit it is a no-op, else the first error counts
	if s.cfg.Inspect {
		if _, err := tx.Exec(ctx, localSettings(streamSettings, s.cfg.streamPath())); err != nil {
			return fmt.Errorf("pgstore: %w", err)
		}
	}
	if err := f(tx); err != nil {
		return err
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("pgstore: commit: %w", err)
	}
	return nil
}

// connect makes the session's own connection, takes a new lock on it, and moves
// what the session holds to that lock. After a crash of the server it holds
// nothing any more: where its leases stand is what their rows say, and they are
// taken over, by it or by others, as from a relay of which nobody knows whether it
// died. Called with connMu held.
func (ses *session) connect(ctx context.Context) error {
	cfg, err := parseDSN(ses.st.cfg.DSN)
	if err != nil {
		return err
	}
	setSession(cfg, ses.st.cfg, ses.st.mode)
	conn, err := ses.st.login.Connect(ctx, cfg)
	if err != nil {
		return connectError(err)
	}
	if err := ses.st.sameSource(ctx, conn); err != nil {
		_ = conn.Close(context.WithoutCancel(ctx))
		return err
	}
	old := ses.lock
	run, err := serverRun(ctx, conn)
	crashed := ses.run != 0 && run != ses.run
	if err == nil && ses.run != 0 && !crashed {
		// Files of before put back, as by a snapshot of the machine: what was idle in
		// memory is ahead of them, and would pass what comes now.
		err = conn.QueryRow(ctx, `select pg_snapshot_xmax(pg_current_snapshot()) < $1::xid8`, ses.highestXID()).Scan(&crashed)
	}
	if crashed {
		old = 0
	}
	var lock int64
	var grace time.Duration
	if err == nil {
		lock, grace, err = ses.identify(ctx, conn, old)
	}
	if err == nil {
		_, err = conn.Exec(ctx, `
			with old as (delete from outbox_relays where lock = $2 and lock <> $1),
			     moved as (update outbox_leases set owner_lock = $1 where owner_lock = $2 and owner_lock <> $1)
			insert into outbox_relays (lock, relay, destinations, server, grace, expires_at)
			values ($1, $3, $6, (`+serverSQL+`), $5 * interval '1 microsecond', clock_timestamp() + $4 * interval '1 microsecond')
			on conflict (lock) do update set server = excluded.server, seen_at = excluded.seen_at, expires_at = excluded.expires_at`,
			lock, old, ses.params.Relay, ses.params.TTL.Microseconds(), grace.Microseconds(), ses.params.Names())
	}
	if err != nil {
		_ = conn.Close(context.WithoutCancel(ctx))
		return Explain(fmt.Errorf("pgstore: join: %w", err))
	}
	if crashed {
		ses.leases.Clear()
		ses.st.cfg.Logger.Warn("the database server recovered from a crash or was restored; reacquiring leases from the stored state", "relay", ses.params.Relay)
	}
	ses.conn, ses.lock, ses.run = conn, lock, run
	return nil
}

// highestXID returns the highest transaction ID that a lease has passed, if only in memory.
func (ses *session) highestXID() (xid uint64) {
	for _, l := range ses.leases.All() {
		l.mu.Lock()
		xid = max(xid, l.read.base.xmax)
		l.mu.Unlock()
	}
	return xid
}

// serverRun is the number of the server's run since its last crash.
func serverRun(ctx context.Context, conn *pgx.Conn) (run int64, err error) {
	_, err = conn.Exec(ctx, `insert into outbox_server (run) select $1 where not exists (select from outbox_server)
		on conflict (only_row) do nothing`, randomLock())
	if err == nil {
		err = conn.QueryRow(ctx, `select run from outbox_server`).Scan(&run)
	}
	return run, err
}

// serverSQL names the run of the server, also apart from others that ended in
// order.
const serverSQL = `select run || ' ' || extract(epoch from pg_postmaster_start_time()) from outbox_server`

// sameRun is the condition that the server has not crashed since a lease was
// taken; the argument is its run then.
func sameRun(arg string) string { return `exists (select from outbox_server where run = ` + arg + `)` }

// Renew implements store.Session.
func (ses *session) Renew(ctx context.Context, leases []store.Lease) (_ store.Renewal, err error) {
	defer ses.st.explain(&err)
	ses.connMu.Lock()
	defer ses.connMu.Unlock()
	held, r, err := ses.connectAndRenew(ctx, leases)
	if err != nil {
		return store.Renewal{}, err
	}
	r.Lost = ses.leases.DropLost(leases, held)
	return r, nil
}

// connectAndRenew repeats a renewal once if the lease connection turns out to have been closed while
// it was idle. The caller holds connMu.
func (ses *session) connectAndRenew(ctx context.Context, leases []store.Lease) (map[int64]int64, store.Renewal, error) {
	for idle := ses.conn; ; {
		if err := ses.ensure(ctx); err != nil {
			return nil, store.Renewal{}, err
		}
		held, r, err := ses.renew(ctx, leases)
		if err == nil {
			return held, r, nil
		}
		if ses.conn != idle || !idle.IsClosed() || ctx.Err() != nil {
			return nil, r, fmt.Errorf("pgstore: renew: %w", err)
		}
	}
}

// renew looks which of the leases are still held, prolongs them, and looks who
// else is alive: a relay is if its lock is taken. The probe is a shared lock, so
// that two probes do not take each other for the owner.
func (ses *session) renew(ctx context.Context, leases []store.Lease) (map[int64]int64, store.Renewal, error) {
	ttl := ses.params.TTL.Microseconds()
	held := map[int64]int64{} // epochs
	var ids, gens, slow []int64
	for _, l := range leases {
		ids = append(ids, l.ID)
		gen := int64(0)
		if have := ses.leases.Get(l); have != nil {
			gen = have.writes.Count() >> 5
		}
		gens = append(gens, gen)
	}
	var b pgx.Batch
	b.Queue(heldSQL, ids, gens, ses.lock, ttl).
		Query(func(rows pgx.Rows) error {
			var id, epoch int64
			var due bool
			_, err := pgx.ForEachRow(rows, []any{&id, &epoch, &due}, func() error {
				held[id] = epoch
				if due {
					slow = append(slow, id)
				}
				return nil
			})
			return err
		})
	b.Queue(`
		update outbox_relays set seen_at = clock_timestamp(), expires_at = clock_timestamp() + $2 * interval '1 microsecond'
		where lock = $1 and expires_at < clock_timestamp() + $2 * interval '0.67 microseconds'`, ses.lock, ttl)
	r := ses.params.Alone()
	seen := map[int64]departed{}
	b.Queue(`select lock, lock >= 0 and pg_try_advisory_xact_lock_shared(lock), expires_at < clock_timestamp(),
			(extract(epoch from grace) * 1000000)::bigint, destinations
		from outbox_relays where lock <> $1`, ses.lock).
		Query(func(rows pgx.Rows) error {
			var lock, grace int64
			var free, expired bool
			var destinations []string
			_, err := pgx.ForEachRow(rows, []any{&lock, &free, &expired, &grace, &destinations}, func() error {
				switch {
				case free:
					d, ok := ses.gone[lock]
					if !ok {
						d = departed{time.Now(), time.Duration(grace) * time.Microsecond} //nolint:forbidigo // monotonic, of this process alone: how long the lock has been free
					}
					seen[lock] = d
				case !expired:
					r.Count(destinations)
				}
				return nil
			})
			return err
		})
	if err := ses.conn.SendBatch(ctx, &b).Close(); err != nil {
		return nil, store.Renewal{}, err
	}
	ses.gone = seen
	for _, id := range ids {
		if _, ok := held[id]; !ok {
			slow = append(slow, id) // lost; or written more often since than was looked for
		}
	}
	if len(slow) == 0 {
		return held, r, nil
	}
	return held, r, ses.prolong(ctx, slow, held)
}

// heldSQL finds the session's leases by the writes that it knows of: it is asked
// all the time, and must not get slower while versions pile up. The limit takes
// nothing away, but keeps the planner from joining all versions once it knows
// from statistics that there are but few leases.
const heldSQL = `
	select l.lease, l.epoch, l.expires_at < clock_timestamp() + $4 * interval '0.67 microseconds'
	from unnest($1::bigint[], $2::bigint[]) as k(lease, gen) cross join lateral (
		select * from outbox_leases o where o.lease = k.lease and o.gen between k.gen and k.gen + 1 limit 1) l
	where l.owner_lock = $3`

// prolong gives leases their whole time again, passing over rows that a commit
// has locked (a commit prolongs too), and says in held which there are. Commits
// prolong, so only idle leases come here, once in a third of their time.
func (ses *session) prolong(ctx context.Context, ids []int64, held map[int64]int64) error {
	ttl := ses.params.TTL.Microseconds()
	var b pgx.Batch
	b.Queue(`
		with due as (
			select lease from outbox_leases
			where lease = any($1) and owner_lock = $2
			  and expires_at < clock_timestamp() + $3 * interval '0.67 microseconds'
			for update skip locked)
		update outbox_leases l set expires_at = clock_timestamp() + $3 * interval '1 microsecond'
		from due where l.lease = due.lease`, ids, ses.lock, ttl)
	for _, id := range ids {
		delete(held, id)
	}
	b.Queue(`select lease, epoch from outbox_leases where lease = any($1) and owner_lock = $2`, ids, ses.lock).
		Query(func(rows pgx.Rows) error {
			var id, epoch int64
			_, err := pgx.ForEachRow(rows, []any{&id, &epoch}, func() error {
				held[id] = epoch
				return nil
			})
			return err
		})
	return ses.conn.SendBatch(ctx, &b).Close()
}

// look brings up to date who else is alive, and returns the session's own lock
// and those of relays that have been gone for at least their grace.
func (ses *session) look(ctx context.Context) (own int64, dead []int64, err error) {
	ses.connMu.Lock()
	defer ses.connMu.Unlock()
	if err := ses.ensure(ctx); err != nil {
		return 0, nil, err
	}
	if _, _, err := ses.renew(ctx, nil); err != nil {
		return 0, nil, fmt.Errorf("pgstore: %w", err)
	}
	dead = []int64{}
	for lock, d := range ses.gone {
		if time.Since(d.since) >= d.grace {
			dead = append(dead, lock)
		}
	}
	return ses.lock, dead, nil
}

// ensure reconnects if need be. Called with connMu held.
func (ses *session) ensure(ctx context.Context) error {
	if ses.left {
		return errors.New("pgstore: the session is closed")
	}
	if ses.connected(ctx) {
		return nil
	}
	if err := ses.connect(ctx); err != nil {
		return err
	}
	ses.st.pool.Reset() // what this one was lost by may have been wrong with others as well
	return nil
}

// Leave implements store.Session.
func (ses *session) Leave(ctx context.Context) error {
	ses.connMu.Lock()
	defer ses.connMu.Unlock()
	if ses.left {
		return nil
	}
	ses.left = true
	if ses.conn == nil {
		return nil
	}
	// What is still held is over at once, and for whoever takes it over it is
	// as after a death. Not on the session's own connection: that may be what
	// it leaves for.
	_, err := ses.st.pool.Exec(ctx, `
		with gone as (delete from outbox_relays where lock = $1)
		update outbox_leases set expires_at = '-infinity' where owner_lock = $1`, ses.lock)
	_ = ses.conn.Close(ctx)
	if err == nil {
		_, err = ses.st.pool.Exec(ctx, raiseSeenSQL) // what is set back while no relay runs is known to the next one
	}
	if err != nil {
		return fmt.Errorf("pgstore: leave: %w", err)
	}
	return nil
}

// restoredError reports that the stored positions are invalid until a rebase.
type restoredError struct{ error }
