package state

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Presence detects the end of a relay's process if the database cannot. rowstore.Presence
// documents the methods.
type Presence interface {
	Take(relay int64) (release func(), err error)
	Gone(relay int64) bool
	Forget(relay int64)
}

// Relays detects relays in {relays} that have disconnected. Each relay holds an advisory lock on
// its own connection. SQLite has no such locks, so there a Presence takes their place. A relay
// behind a pooler holds no lock, and counts as connected until its row expires.
type Relays struct {
	// Server is the expression that identifies the server of a connection.
	Server string
	// Disconnected is the condition on a row of {relays} that its connection has ended, as far as
	// this server can see.
	Disconnected string
	// Lock is the query that takes a relay's lock; both arguments are its number. It is empty on SQLite.
	Lock string
	// Pooled is true if this process connects through a pooler.
	Pooled bool
	// Presence may be nil.
	Presence Presence

	source string
	db     *DB
}

func newRelays(m *mapping.Mapping, db *DB, presence Presence) *Relays {
	r := &Relays{Server: `''`, Disconnected: `(gone_at > 0)`, Presence: presence, source: m.Source, db: db}
	switch m.Kind() {
	case outrider.MySQL:
		r.Server = `concat(@@hostname, ':', @@port, ':', @@server_id)`
		// relay is NULL in an outer join with a free lease, and MySQL refuses NULL as a lock name.
		r.Disconnected = `(server = ` + r.Server + ` and is_used_lock(concat('outrider.', coalesce(relay, 0))) is null)`
		r.Lock = `select if(is_used_lock(concat('outrider.', ?)) = connection_id(), 1, get_lock(concat('outrider.', ?), 0))`
	case outrider.Postgres:
		const lock = `k.locktype = 'advisory' and k.objsubid = 1 and k.database = (select oid from pg_database where datname = current_database())
			and (k.classid::bigint << 32 | k.objid::bigint)`
		const started = `extract(epoch from pg_postmaster_start_time())::text` // a restarted server has lost all locks
		r.Server = `(case when ` + pgschema.Pooled + ` then ` + pgschema.PooledServer + ` else ` + started + ` end)`
		r.Disconnected = `(server = ` + started + ` and not exists (select from pg_locks k where ` + lock + ` = relay))`
		r.Lock = `select case when ` + pgschema.Pooled + ` then false
			when exists (select from pg_locks k where k.pid = pg_backend_pid() and ` + lock + ` = ?::bigint)
			then true else pg_try_advisory_lock(?::bigint) end`
	}
	return r
}

// RecordDisconnected records the relays whose end the Presence reports. self is the caller's
// number, or 0.
func (r *Relays) RecordDisconnected(ctx context.Context, self int64) error {
	if r.Presence == nil {
		return nil
	}
	var disconnected []int64
	err := r.db.Rows(ctx, func(rows *sql.Rows) error {
		var relay int64
		err := rows.Scan(&relay)
		if relay != self && r.Presence.Gone(relay) {
			disconnected = append(disconnected, relay)
		}
		return err
	}, `select relay from {relays} where source = ? and gone_at = 0`, r.source)
	if err != nil || len(disconnected) == 0 {
		return err
	}
	return r.db.Write(ctx, func(t *Tx) error {
		for _, relay := range disconnected {
			if _, err := t.Exec(`update {relays} set gone_at = `+t.Now()+` where relay = ? and gone_at = 0`, relay); err != nil {
				return err
			}
		}
		return nil
	})
}
