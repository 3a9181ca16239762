package logstore

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// members reads the relays that have joined. A relay is disconnected if its lock is known to be free.
// Otherwise only the expiry of its row and its leases shows that it has stopped.
type members struct {
	db       *database
	presence Presence // may be nil
}

// relayRow is a row of the table of relays.
type relayRow struct {
	id                 int64
	name, destinations string
	seen, expires      int64
	grace              time.Duration
	disconnected       bool
	elsewhere          bool // its lock was taken on another server
}

const (
	relayColumns = `{lock}, relay, destinations, seen_at, m.expires_at, grace, {lock_free}, {other_server}`
	relaysSQL    = `select ` + relayColumns + ` from {relays} m order by relay`
)

// scan reads relayColumns, and any further columns into more.
func (m *members) scan(r *sql.Rows, more ...any) (relay relayRow, err error) {
	var grace int64
	err = r.Scan(append([]any{&relay.id, &relay.name, &relay.destinations, &relay.seen, &relay.expires, &grace, &relay.disconnected, &relay.elsewhere}, more...)...)
	relay.grace = time.Duration(grace) * time.Microsecond
	relay.disconnected = relay.disconnected || m.presence != nil && m.presence.Free(relay.id)
	return relay, err
}

func (m *members) list(ctx context.Context) (relays []relayRow, err error) {
	err = m.db.query(ctx, func(r *sql.Rows) (bool, error) {
		relay, err := m.scan(r)
		relays = append(relays, relay)
		return true, err
	}, relaysSQL)
	return relays, err
}

// disconnected returns the IDs of the disconnected relays.
func (m *members) disconnected(ctx context.Context) (map[int64]bool, error) {
	relays, err := m.list(ctx)
	ids := map[int64]bool{}
	for _, r := range relays {
		ids[r.id] = r.disconnected
	}
	return ids, err
}

func (m *members) relayStatus(ctx context.Context, now int64) ([]store.RelayStatus, error) {
	const maxRelays = 1000
	relays, err := m.list(ctx)
	status := make([]store.RelayStatus, min(len(relays), maxRelays))
	for i, r := range relays[:len(status)] {
		status[i] = store.RelayStatus{Name: r.name, Seen: max(0, time.Duration(now-r.seen)*time.Microsecond), Gone: r.expires <= now || r.disconnected}
	}
	return status, err
}

// leaseStatus describes a lease. expires is 0 if the owner has left without releasing it.
func (m *members) leaseStatus(id, lanes, epoch int64, owner string, disconnected bool, expires, now int64) store.LeaseStatus {
	l := store.LeaseStatus{ID: id, Lanes: store.LaneSet(lanes), Owner: owner, Epoch: epoch}
	l.Count = l.Lanes.Len()
	if owner == "" {
		return l
	}
	l.Gone = disconnected
	if expires != 0 {
		l.Expires = time.Duration(expires-now) * time.Microsecond
	}
	return l
}
