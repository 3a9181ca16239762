package delivery

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// heartbeat shows that a relay is alive. It holds the relay's lock on a dedicated connection, and
// renews the relay's row in {relays} through that connection.
type heartbeat struct {
	o      *state.Outbox
	params store.JoinParams
	relay  int64
	moved  func() error // may be nil
	leases *storekit.Registry[lease]

	mu          sync.Mutex // guards the fields below
	conn        *sql.Conn
	endPresence func()
	refreshed   time.Time // when claimsToRefresh was last due
}

// renew extends the relay's life if a third of it has passed. It returns the epoch of each lease
// that the relay owns. It takes one round trip, or three if it writes.
func (h *heartbeat) renew(ctx context.Context) (r store.Renewal, epochs map[int64]int64, err error) {
	o := h.o
	h.mu.Lock()
	defer h.mu.Unlock()
	defer func() {
		if h.conn != nil && o.DB.NeedsReconnect(err) {
			h.discardConn()
			o.DB.DiscardIdle(ctx)
		}
	}()
	if h.moved != nil {
		if err := h.moved(); err != nil {
			return r, nil, err
		}
	}
	if err := o.Relays.RecordDisconnected(ctx, h.relay); err != nil {
		return r, nil, err
	}
	s, err := h.read(ctx)
	if err != nil && ctx.Err() == nil && h.conn != nil && h.conn.PingContext(ctx) != nil {
		h.discardConn() // it was closed while it was idle
		s, err = h.read(ctx)
	}
	if err != nil {
		return r, nil, err
	}
	if claims := h.claimsToRefresh(); len(claims) > 0 || s.remaining < 2*h.params.TTL.Microseconds()/3 {
		if err := h.write(ctx, claims); err != nil {
			return r, nil, err
		}
		if s, err = h.read(ctx); err != nil { // a lease may have been taken over before the write
			return r, nil, err
		}
	}
	return s.renewal, s.epochs, nil
}

// relayState is what a renewal reads.
type relayState struct {
	remaining int64 // microseconds until the relay's row expires; 0 if it is not valid
	renewal   store.Renewal
	epochs    map[int64]int64 // of the relay's leases
}

// read takes the relay's lock if necessary, and reads its state in the same statement. The caller holds mu.
//
// Taking the lock fails until the server notices that the previous connection has ended. Other relays
// cannot notice it before that either, so that result is ignored.
func (h *heartbeat) read(ctx context.Context) (s relayState, err error) {
	if err := h.connect(ctx); err != nil {
		return s, err
	}
	o := h.o
	lock, args := `null`, []any(nil)
	if o.Relays.Lock != "" {
		lock, args = o.Relays.Lock, []any{h.relay, h.relay}
	}
	s.epochs, s.renewal = map[int64]int64{}, h.params.Alone()
	seen := map[int64]bool{}
	// On another server, the row is not valid, and the write that follows checks the identity.
	err = o.DB.On(dbserver.Trust(ctx, h.params.TTL), h.conn).Rows(func(rows *sql.Rows) error {
		var relay, serves, lease, epoch sql.NullInt64
		var disconnected sql.NullBool
		var matches sql.NullString
		if err := rows.Scan(new(sql.NullBool), &s.remaining, &relay, &serves, &disconnected, &matches, &lease, &epoch); err != nil {
			return err
		}
		if lease.Valid {
			s.epochs[lease.Int64] = epoch.Int64
		}
		if !relay.Valid || seen[relay.Int64] { // each relay has a row for each lease
			return nil
		}
		seen[relay.Int64] = true
		switch {
		case relay.Int64 == h.relay:
			return nil
		case disconnected.Bool:
		case serves.Int64 > 0: // the table has only one destination
			s.renewal.Count(h.params.Names())
		default:
			s.renewal.Count(nil)
		}
		return storekit.AddMatches(&s.renewal, matches.String, !disconnected.Bool)
	}, `select (`+lock+`),
			coalesce((select expires_at - `+o.Now()+` from {relays} where relay = ? and gone_at = 0 and server = `+o.Relays.Server+`), 0),
			live.relay, live.serves, live.disconnected, live.matches, l.lease, l.epoch
		from (select 1 as one) always
		left join (select relay, serves, case when relay = ? then false else `+o.Relays.Disconnected+` end as disconnected, matches
			from {relays} r where source = ? and (relay = ? or expires_at > `+o.Now()+`)) live on true
		left join {leases} l on l.source = ? and l.owner = ?`,
		append(args, h.relay, h.relay, o.Source, h.relay, o.Source, h.relay)...)
	return s, err
}

// write extends the relay's row and refreshes claims, in one round trip. The caller holds mu.
func (h *heartbeat) write(ctx context.Context, claims []claimChunk) error {
	db := h.o.DB.DB
	statements := func(t *sqldb.Tx) error {
		if err := h.extend(t); err != nil {
			return err
		}
		return h.refreshClaims(t, claims)
	}
	if len(claims) > 0 {
		if batch := db.Record(ctx, statements); batch != nil {
			return batch.SendOn(ctx, h.conn)
		}
	}
	unlock, err := db.LockWriter(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return statements(db.On(ctx, h.conn))
}

// connect opens the connection for the relay's lock if necessary. The caller holds mu.
func (h *heartbeat) connect(ctx context.Context) (err error) {
	if h.conn != nil && !sqldb.Reusable(ctx, h.conn) {
		h.discardConn()
	}
	if h.conn == nil {
		if h.conn, err = h.o.Background.Pool.Conn(connpool.As(ctx, connpool.Dedicated)); err != nil {
			return err
		}
	}
	if presence := h.o.Relays.Presence; presence != nil && h.endPresence == nil {
		h.endPresence, err = presence.Take(h.relay)
	}
	return err
}

// discardConn closes conn, which would keep the lock if it returned to the pool. The caller holds mu.
func (h *heartbeat) discardConn() {
	sqldb.DiscardConn(h.conn)
	h.conn = nil
}

// disconnect closes the connection that holds the relay's lock.
func (h *heartbeat) disconnect() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.conn != nil {
		h.discardConn()
	}
	if h.endPresence != nil {
		h.endPresence()
		h.endPresence = nil
	}
}

// extend writes the relay's row with a full TTL. It does not need mu. The name is only displayed,
// so it can be truncated.
func (h *heartbeat) extend(t *sqldb.Tx) error {
	query := `insert into {relays} (relay, source, name, serves, matches, server, seen_at, expires_at, gone_at)
		select cast(? as ` + t.Bigint() + `), ?, ?, ?, ?, ` + h.o.Relays.Server + `, ` + t.Now() + `, ` + t.Now() + ` + ?, 0`
	if t.Kind() == outrider.SQLite {
		query += ` where true` // otherwise ON would be parsed as part of the SELECT
	}
	_, err := t.Exec(query+t.Upsert(`relay`, `server`, `seen_at`, `expires_at`, `gone_at`),
		h.relay, h.o.Source, state.Truncate(store.CutText(h.params.Relay), 255), len(h.params.Destinations),
		storekit.StoredMatches(h.params), h.params.TTL.Microseconds())
	return err
}

// claimChunk has up to mapping.MaxBatch rows that one lease has claimed.
type claimChunk struct {
	lease int64
	keys  []mapping.SortKey
}

// claimsToRefresh returns the claimed rows periodically, well before other publishers would consider
// them stuck. The caller holds mu.
func (h *heartbeat) claimsToRefresh() (claims []claimChunk) {
	o := h.o
	if o.ClaimedAt == "" || !o.MarksClaims() || time.Since(h.refreshed) < o.StuckAfter/4 {
		return nil
	}
	h.refreshed = time.Now()
	for _, l := range h.leases.All() {
		l.mu.Lock()
		keys := slices.Sorted(maps.Keys(l.claims.rows))
		l.mu.Unlock()
		for chunk := range slices.Chunk(keys, mapping.MaxBatch) {
			claims = append(claims, claimChunk{l.ID, chunk})
		}
	}
	return claims
}

// refreshClaims updates claimed_at. It skips locked rows, so that the application cannot delay a renewal.
func (h *heartbeat) refreshClaims(t *sqldb.Tx, claims []claimChunk) error {
	o := h.o
	for _, c := range claims {
		clause, _ := o.Rows.Change().Now(o.ClaimedAt).Assign(o.OnUpdate).Clause() // it has no arguments
		id, set := o.Qualified(o.ID), ` set `+clause
		in, args := o.Keys.In(c.keys)
		// Recent claims are left alone, because an update can fire a trigger that changes the message.
		where, more := o.Rows.ClaimedUnder(c.lease)
		where += ` and ` + o.Times.Compare(o.ClaimedAt, `<=`, -o.StuckAfter/8)
		// The limit keeps MySQL from merging the subquery into the update.
		unlocked := `(select ` + id + ` as unlocked_id from ` + o.ByID + ` where ` + o.Narrow(in, where) + ` limit ` + strconv.Itoa(mapping.MaxBatch) + o.SkipLocked() + `)`
		query := `update ` + o.ByID + set + ` where ` + id + ` in ` + unlocked
		if t.Kind() == outrider.MySQL {
			query = `update ` + unlocked + ` unlocked straight_join ` + o.ByID + ` on ` + id + ` = unlocked_id` + set
		}
		if _, err := t.Exec(query, slices.Concat(args, more)...); err != nil {
			return fmt.Errorf("renew claimed rows: %w", err)
		}
	}
	return nil
}
