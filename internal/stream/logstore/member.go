package logstore

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// member maintains one relay's row and lock.
type member struct {
	*members
	params       store.JoinParams
	id           int64
	name         string         // params.Relay as it is stored
	destinations string         // a JSON array
	lock         Lock           // nil without a Presence
	term         *dbserver.Term // in which the relay joined

	loseAnswer atomic.Bool

	mu   sync.Mutex
	left bool
	// freeSince has the time at which the lock of each disconnected relay was first found free.
	freeSince map[int64]time.Duration
}

func (m *members) join(ctx context.Context, p store.JoinParams) (*member, error) {
	destinations, err := json.Marshal(p.Names())
	if err != nil {
		return nil, m.db.errorf("join: %w", err)
	}
	b := &member{members: m, params: p, id: rand.Int64(), name: p.Relay, destinations: string(destinations)}
	if m.db.dialect.kind == outrider.MySQL {
		b.name = fmt.Sprintf("%.255s", store.CleanText(p.Relay)) // the length of the columns
	}
	if m.presence != nil {
		if b.lock, err = m.presence.Take(ctx, b.id); err != nil {
			return nil, err
		}
	}
	if err := b.extend(ctx, nil); err != nil {
		b.unlock()
		return nil, m.db.errorf("join: %w", err)
	}
	return b, nil
}

// renew extends the relay's row and its leases once a third of their time has passed, so that most
// calls write nothing. It returns the epoch of each lease that the relay owns.
func (b *member) renew(ctx context.Context, leases []store.Lease) (r store.Renewal, epochs map[int64]int64, err error) {
	if b.hasLeft() {
		return r, nil, errors.New("the session is closed")
	}
	if guard := b.db.cfg.Guard; guard != nil {
		// Another relay may own the leases of the file that has replaced this one.
		if err := guard.CheckFile(); err != nil {
			return r, nil, err
		}
	}
	s, err := b.readState(ctx, leases)
	if err != nil || s.remaining >= 2*b.params.TTL.Microseconds()/3 {
		return s.renewal, s.epochs, err
	}
	if err := b.extend(ctx, leases); err != nil {
		return r, nil, err
	}
	s, err = b.readState(ctx, leases) // an expired lease may have been taken over meanwhile
	return s.renewal, s.epochs, err
}

// memberState is what a renewal reads.
type memberState struct {
	renewal store.Renewal
	epochs  map[int64]int64 // of the relay's leases; empty if it has no row
	// remaining is the time in microseconds until the relay's row or a lease to renew expires. It is 0
	// if that row is missing, or names another server.
	remaining int64
	locked    bool // the relay's row names this server, and its lock is taken
}

// readState takes one round trip, on the connection of the relay's lock if it has one.
func (b *member) readState(ctx context.Context, leases []store.Lease) (s memberState, err error) {
	lock, ok := b.lock.(SessionLock)
	if !ok {
		return b.queryState(ctx, &b.db.control, leases)
	}
	// The query itself detects another server. Taking the lock again then checks its identity.
	trusting := dbserver.Trust(ctx, b.params.TTL)
	err = lock.Read(ctx, func(from Reader) (locked bool, err error) {
		s, err = b.queryState(trusting, &reader{from, b.db.dialect, b.db.explain}, leases)
		return s.locked, err
	})
	return s, b.db.explain(err)
}

func (b *member) queryState(ctx context.Context, from *reader, leases []store.Lease) (memberState, error) {
	s := memberState{renewal: b.params.Alone(), epochs: map[int64]int64{}}
	clock, err := b.db.clock(ctx)
	if err != nil {
		return s, err
	}
	var remaining []int64
	err = from.query(ctx, func(r *sql.Rows) (bool, error) {
		var now, lease, epoch, expires int64
		var matches string
		relay, err := b.scan(r, &matches, &now, &lease, &epoch, &expires)
		if err == nil && relay.id != b.id && relay.expires > now {
			err = storekit.AddMatches(&s.renewal, matches, !relay.disconnected)
		}
		switch {
		case err != nil:
			return false, err
		case relay.id == b.id:
			s.epochs[lease], s.locked = epoch, !relay.disconnected && !relay.elsewhere
			if slices.ContainsFunc(leases, func(l store.Lease) bool { return l.ID == lease && l.Epoch == epoch }) {
				relay.expires = min(relay.expires, expires)
			}
			if !relay.elsewhere {
				remaining = append(remaining, relay.expires-now)
			}
		case relay.expires > now && !relay.disconnected:
			var destinations []string
			if err := json.Unmarshal([]byte(relay.destinations), &destinations); err != nil {
				return false, fmt.Errorf("decode the destinations of relay %q: %w", relay.name, err)
			}
			s.renewal.Count(destinations)
		}
		return true, nil
	}, `select `+relayColumns+`, coalesce(m.matches, ''), ?, coalesce(l.lease, 0), coalesce(l.epoch, 0), coalesce(l.expires_at, 0)
		from {relays} m left join {leases} l on l.owner_lock = {lock} and {lock} = ?`, clock, b.id)
	if len(remaining) > 0 {
		s.remaining = slices.Min(remaining)
	}
	return s, err
}

// extend gives leases and the relay's row a full TTL. Like Acquire, it locks leases first.
func (b *member) extend(ctx context.Context, leases []store.Lease) error {
	return b.db.sendControl(ctx, func(t *tx) error {
		until := t.after(b.params.TTL)
		for _, l := range leases {
			if err := t.queue(`update {leases} set expires_at = ? where lease = ? and owner_lock = ? and epoch = ?`, until, l.ID, b.id, l.Epoch); err != nil {
				return err
			}
		}
		return t.queue(`
			insert into {relays} ({lock}, relay, destinations, matches, seen_at, expires_at, grace {mysql , server})
			values (?, ?, ?, ?, ?, ?, ? {mysql , `+mysqlServer+`})
			{upsert lock} seen_at = {new seen_at}, expires_at = {new expires_at} {mysql , server = values(server)}`,
			b.id, b.name, b.destinations, storekit.StoredMatches(b.params), t.after(0), until, b.params.Grace.Microseconds())
	})
}

// crashed returns the IDs of the relays that have been disconnected for at least their grace.
func (b *member) crashed(t *tx) (map[int64]bool, error) {
	b.mu.Lock()
	before := b.freeSince
	b.mu.Unlock()
	freeSince, crashed := map[int64]time.Duration{}, map[int64]bool{}
	err := t.rows(func(r *sql.Rows) error {
		relay, err := b.scan(r)
		if err != nil || relay.id == b.id || !relay.disconnected {
			return err
		}
		now := b.db.backend.Elapsed()
		since, ok := before[relay.id]
		if !ok {
			since = now
		}
		if freeSince[relay.id] = since; now-since >= relay.grace {
			crashed[relay.id] = true
		}
		return nil
	}, relaysSQL)
	b.mu.Lock()
	b.freeSince = freeSince
	b.mu.Unlock()
	return crashed, err
}

// deleteStopped deletes the rows of relays that own no lease, and that have crashed or expired long ago.
func (b *member) deleteStopped(t *tx, crashed map[int64]bool) error {
	const ownsNothing = ` and not exists (select 1 from {leases} where owner_lock = {lock})`
	for id := range crashed {
		n, err := t.exec(`delete from {relays} where {lock} = ?`+ownsNothing, id)
		if err != nil {
			return err
		}
		if n > 0 {
			b.presence.Forget(id)
		}
	}
	return t.queue(`delete from {relays} where expires_at < ?`+ownsNothing, t.now-(24*time.Hour).Microseconds())
}

// Leave implements store.Session. Leases that the relay still owns can be taken over at once.
func (b *member) Leave(ctx context.Context) error {
	if !b.markLeft() {
		return nil
	}
	defer b.unlock()
	set := `expires_at = 0`
	if b.term.Ended() { // a change of the server must not count as a crash against the events in flight
		set = `owner = null, owner_lock = null, expires_at = null, epoch = epoch + 1`
	}
	err := b.db.sendControl(ctx, func(t *tx) error {
		if err := t.queue(`update {leases} set `+set+` where owner_lock = ?`, b.id); err != nil {
			return err
		}
		return t.queue(`delete from {relays} where {lock} = ?`, b.id)
	})
	if err != nil {
		return b.db.errorf("leave: %w", err)
	}
	return nil
}

// markLeft reports whether the relay had not left before.
func (b *member) markLeft() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := !b.left
	b.left = true
	return first
}

func (b *member) hasLeft() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.left
}

func (b *member) unlock() {
	if b.lock != nil {
		b.presence.Forget(b.id)
		b.lock.Release()
	}
}

// injectedError returns the error that LoseAnswer has requested, or nil.
func (b *member) injectedError() error {
	if b.loseAnswer.CompareAndSwap(true, false) {
		return fmt.Errorf("%w: the response was lost", storekit.ErrAmbiguous)
	}
	return nil
}
