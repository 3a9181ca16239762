package delivery

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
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
	refreshed   time.Time // the last run of refreshClaims
}

// renew extends the relay's life if a third of it has passed. It returns the epoch of each lease
// that the relay owns.
func (h *heartbeat) renew(ctx context.Context) (r store.Renewal, epochs map[int64]int64, err error) {
	o := h.o
	h.mu.Lock()
	defer h.mu.Unlock()
	defer func() {
		if h.conn != nil && o.DB.NeedsReconnect(err) {
			sqldb.DiscardConn(h.conn)
			h.conn = nil
			o.DB.DiscardIdle(ctx)
		}
	}()
	if h.moved != nil {
		if err := h.moved(); err != nil {
			return r, nil, err
		}
	}
	t, err := h.connect(ctx)
	if err != nil {
		return r, nil, err
	}
	var remaining int64
	err = t.Row([]any{&remaining}, `select coalesce((select case when gone_at > 0 or server <> `+o.Relays.Server+` then 0 else expires_at - `+t.Now()+` end
		from {relays} where relay = ?), 0)`, h.relay)
	if err == nil && remaining < 2*h.params.TTL.Microseconds()/3 {
		err = asWriter(t, h.extend)
	}
	if err != nil {
		return r, nil, err
	}
	epochs = map[int64]int64{}
	err = t.Rows(func(rows *sql.Rows) error {
		var lease, epoch int64
		err := rows.Scan(&lease, &epoch)
		epochs[lease] = epoch
		return err
	}, `select lease, epoch from {leases} where source = ? and owner = ?`, o.Source, h.relay)
	if err != nil {
		return r, nil, err
	}
	if err := o.Relays.RecordDisconnected(ctx, h.relay); err != nil {
		return r, nil, err
	}
	var others, serving int
	err = t.Row([]any{&others, &serving}, `select count(*), coalesce(sum(serves), 0) from {relays}
		where source = ? and relay <> ? and expires_at > `+t.Now()+` and not `+o.Relays.Disconnected, o.Source, h.relay)
	if err != nil {
		return r, nil, err
	}
	r = h.params.Alone()
	r.Relays += others
	for name := range r.Serving {
		r.Serving[name] += serving
	}
	return r, epochs, asWriter(t, h.refreshClaims)
}

// asWriter runs statements outside a transaction, after waiting for SQLite's current writer.
func asWriter(t *sqldb.Tx, f func(*sqldb.Tx) error) error {
	unlock, err := t.DB.LockWriter(t.Ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return f(t)
}

// connect returns the connection that holds the relay's lock, and opens it if necessary. The caller holds mu.
func (h *heartbeat) connect(ctx context.Context) (*sqldb.Tx, error) {
	relays := h.o.Relays
	if h.conn != nil && (!sqldb.Reusable(ctx, h.conn) || h.conn.PingContext(ctx) != nil) {
		sqldb.DiscardConn(h.conn) // in the pool, it could keep the lock
		h.conn = nil
	}
	if h.conn == nil {
		conn, err := h.o.Background.Pool.Conn(connpool.As(ctx, connpool.Dedicated))
		if err != nil {
			return nil, err
		}
		h.conn = conn
	}
	if relays.Presence != nil && h.endPresence == nil {
		end, err := relays.Presence.Take(h.relay)
		if err != nil {
			return nil, err
		}
		h.endPresence = end
	}
	t := h.o.DB.On(ctx, h.conn)
	if relays.Lock == "" {
		return t, nil
	}
	// The result is false until the server notices that the previous connection has ended. Other
	// relays cannot notice it before that either, so the result is ignored.
	var locked sql.NullBool
	return t, t.Row([]any{&locked}, relays.Lock, h.relay, h.relay)
}

// disconnect closes the connection that holds the relay's lock.
func (h *heartbeat) disconnect() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.conn != nil {
		sqldb.DiscardConn(h.conn) // in the pool, it would keep the lock
		_ = h.conn.Close()
		h.conn = nil
	}
	if h.endPresence != nil {
		h.endPresence()
		h.endPresence = nil
	}
}

// extend writes the relay's row with a full TTL. It does not need mu. The name is only displayed,
// so it can be truncated.
func (h *heartbeat) extend(t *sqldb.Tx) error {
	query := `insert into {relays} (relay, source, name, serves, server, seen_at, expires_at, gone_at)
		select cast(? as ` + t.Bigint() + `), ?, ?, ?, ` + h.o.Relays.Server + `, ` + t.Now() + `, ` + t.Now() + ` + ?, 0`
	if t.Kind() == outrider.SQLite {
		query += ` where true` // otherwise ON would be parsed as part of the SELECT
	}
	_, err := t.Exec(query+t.Upsert(`relay`, `server`, `seen_at`, `expires_at`, `gone_at`),
		h.relay, h.o.Source, state.Truncate(store.CutText(h.params.Relay), 255), len(h.params.Destinations), h.params.TTL.Microseconds())
	return err
}

// refreshClaims updates claimed_at of the claimed rows, well before other publishers would consider
// them stuck. The caller holds mu.
func (h *heartbeat) refreshClaims(t *sqldb.Tx) error {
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
			in, args := o.Keys.In(chunk)
			// Recent claims are left alone, because an update can fire a trigger that changes the message.
			where, more := o.Rows.ClaimedUnder(l.ID)
			where, more = where+` and `+o.Times.Compare(o.ClaimedAt, `<=`, `?`), append(more, -(o.StuckAfter/8).Microseconds())
			_, err := t.Exec(`update `+o.ByID+` set `+o.Quote(o.ClaimedAt)+` = `+o.Times.NowPlus(o.ClaimedAt, `0`)+` where `+in+` and `+where, slices.Concat(args, more)...)
			if err != nil {
				return fmt.Errorf("renew claimed rows: %w", err)
			}
		}
	}
	return nil
}
