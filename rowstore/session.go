package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// session is one relay's membership. It lives for as long as its row is renewed,
// and its leases with it.
type session struct {
	st     *Store
	params store.JoinParams
	relay  int64 // its number; no two have the same
	scanner

	unmappedPayloads []string // columns that must be empty in the rows that are sent

	// acquiring has the calls of Acquire follow each other: what one has taken and
	// not noted yet would be the other's to find.
	acquiring sync.Mutex
	ended     atomic.Bool // it has left, or was killed
	losing    atomic.Bool // see LoseAnswer

	// renewing guards the connection that carries renewals and the relay's lock.
	renewing  sync.Mutex
	conn      *sql.Conn
	confirmed time.Time // see confirm
	release   func()    // ends its Presence

	leases storekit.Registry[lease]
}

// LoseAnswer lets the answer to what is written next be lost. It is for tests, of
// other packages too.
func (ses *session) LoseAnswer(lose bool) { ses.losing.Store(lose) }

// Kill ends the session's connection without Leave, as the death of its process does. It
// is for tests, of other packages too.
func (ses *session) Kill() {
	ses.ended.Store(true)
	ses.hangUp()
}

func (ses *session) lost() error {
	if ses.losing.CompareAndSwap(true, false) {
		return fmt.Errorf("%w: the response was lost", storekit.ErrAmbiguous)
	}
	return nil
}

var errInspectOnly = outrider.WithHint(errors.New("the store is open for operator commands only"), "open it without Inspect to run a relay or task worker")

// Join implements store.Store.
func (s *Store) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	switch {
	case s.inspectSetup != "":
		return nil, fmt.Errorf("rowstore: join: %w", errInspectOnly)
	case p.TTL <= 0 || p.Grace <= 0:
		return nil, errors.New("rowstore: JoinParams.TTL and Grace are required")
	case len(p.Destinations) > 1:
		return nil, outrider.WithHint(fmt.Errorf("rowstore: this outbox supports only one destination, but %d are configured", len(p.Destinations)),
			"configure one destination; each row has a single delivery status")
	case len(s.events.ClaimOrder) > 0:
		return nil, errors.New("rowstore: Table.ClaimOrder applies only to tasks; use Order for a relay")
	}
	ses := &session{st: s, params: p, relay: rand.Int64N(1<<62) + 1, scanner: scanner{events: s.events}}
	if err := s.events.mayWrite(ctx, s.db); err != nil {
		return nil, fmt.Errorf("rowstore: join: %w", err)
	}
	var err error
	if ses.unmappedPayloads, err = s.checkPayloadMapped(ctx); err != nil {
		return nil, fmt.Errorf("rowstore: join: %w", s.explain(err))
	}
	err = s.write(ctx, func(t *tx) (err error) {
		for _, d := range p.Destinations {
			if ses.number, err = ses.introduce(t, d); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		_, _, err = ses.renew(ctx)
	}
	if err != nil {
		ses.hangUp()
		return nil, fmt.Errorf("rowstore: join: %w", s.explain(err))
	}
	return ses, nil
}

// introduce makes the destination known if there is none yet, and gives the outbox's
// number.
func (e *events) introduce(t *tx, d store.Destination) (number int64, err error) {
	if t.inspectSetup != "" {
		return 0, errInspectOnly
	}
	name, mine := d.Name, rand.Int64N(1<<59)
	// Nobody else is between this statement and the end of the transaction.
	_, err = t.exec(`insert into {sources} (source, destination, number) values (?, ?, ?)`+t.upsert(`source`, `source`),
		e.source, name, mine)
	if err != nil {
		return 0, err
	}
	var is string
	var leases int
	err = t.row([]any{&number, &is, &leases}, `
		select number, destination, (select count(*) from {leases} l where l.source = s.source) from {sources} s where source = ?`, e.source)
	switch {
	case err != nil:
		return 0, err
	case is != name:
		return 0, outrider.WithHint(fmt.Errorf("this outbox serves %q, not %q", is, name),
			t.bind("a table supports only one destination: remove the other source or relay that maps it. Only if the destination was renamed, run: update {sources} set destination = ", t.prefix)+t.text(name)+" where source = "+t.text(e.source))
	case leases == 0:
		_, err = t.exec(`insert into {leases} (source, lanes) values (?, -1)`, e.source)
	}
	if err == nil && number == mine && e.Delivered == byNote && !d.FromEarliest { // it is new, and nothing says what was delivered before
		err = e.noteAll(t)
	}
	return number, err
}

// connection is the one that holds the relay's lock, or a new one. Called with
// renewing held.
func (ses *session) connection(ctx context.Context) (*sql.Conn, error) {
	if ses.conn != nil && ses.conn.PingContext(ctx) != nil {
		_ = ses.conn.Close()
		ses.conn = nil
	}
	if ses.conn == nil {
		c, err := ses.st.aside.pool.Conn(ctx)
		if err != nil {
			return nil, err
		}
		ses.conn = c
	}
	if p := ses.st.cfg.Presence; p != nil && ses.release == nil {
		release, err := p.Take(ses.relay)
		if err != nil {
			return nil, err
		}
		ses.release = release
	}
	if ses.hold == "" {
		return ses.conn, nil
	}
	// 0 while the server has not noticed that the connection before has ended: then
	// others cannot, either. A lock that is held already is taken once more.
	var holds sql.NullBool
	return ses.conn, ses.st.rowOf(ctx, ses.conn, []any{&holds}, ses.hold, ses.relay, ses.relay)
}

// hangUp ends the connection with the lock.
func (ses *session) hangUp() {
	ses.renewing.Lock()
	defer ses.renewing.Unlock()
	if ses.conn != nil {
		discardConn(ses.conn) // not to be used by others, who would have the lock
		_ = ses.conn.Close()
		ses.conn = nil
	}
	if ses.release != nil {
		ses.release()
		ses.release = nil
	}
}

// cutName makes a relay's name fit. It is for people; nothing rests on it.
func cutName(name string) string { return cutTo(store.CutText(name), 255) }

var errLeft = errors.New("rowstore: the session is closed")

// Renew implements store.Session. Most calls only read.
func (ses *session) Renew(ctx context.Context, leases []store.Lease) (store.Renewal, error) {
	if ses.ended.Load() {
		return store.Renewal{}, errLeft
	}
	r, held, err := ses.renew(ctx)
	if err != nil {
		return store.Renewal{}, fmt.Errorf("rowstore: renew: %w", ses.st.explain(err))
	}
	r.Lost = ses.leases.DropLost(leases, held)
	return r, nil
}

// prolong says that the relay lives.
func (ses *session) prolong(ctx context.Context, q querier) error {
	query := `insert into {relays} (relay, source, name, serves, server, seen_at, expires_at, gone_at)
		select cast(? as ` + ses.bigint() + `), ?, ?, ?, ` + ses.here + `, ` + ses.now + `, ` + ses.now + ` + ?, 0`
	if ses.kind == outrider.SQLite {
		query += ` where true` // or ON would belong to the query
	}
	query += ses.upsert(`relay`, `server`, `seen_at`, `expires_at`, `gone_at`)
	_, err := q.ExecContext(ctx, ses.bind(query, ses.st.prefix),
		ses.relay, ses.source, cutName(ses.params.Relay), len(ses.params.Destinations), ses.params.TTL.Microseconds())
	return err
}

func (ses *session) renew(ctx context.Context) (r store.Renewal, held map[int64]int64, err error) {
	ses.renewing.Lock()
	defer ses.renewing.Unlock()
	defer func() {
		if ses.conn != nil && ses.st.needsReconnect(err) {
			discardConn(ses.conn)
			ses.conn = nil
			ses.st.discardIdle(ctx)
		}
	}()
	r, held = ses.params.Alone(), map[int64]int64{}
	if moved := ses.st.cfg.Moved; moved != nil {
		if err := moved(); err != nil {
			return r, nil, err
		}
	}
	c, err := ses.connection(ctx)
	if err != nil {
		return r, nil, err
	}
	var left int64
	ttl := ses.params.TTL.Microseconds()
	err = ses.st.rowOf(ctx, c, []any{&left}, `select coalesce((select case when gone_at > 0 or server <> `+ses.here+` then 0 else expires_at - `+ses.now+` end
		from {relays} where relay = ?), 0)`, ses.relay)
	if err == nil && left < 2*ttl/3 {
		err = ses.beside(ctx, func() error { return ses.prolong(ctx, c) })
	}
	if err != nil {
		return r, nil, err
	}
	err = ses.st.rowsOf(ctx, c, func(rows *sql.Rows) error {
		var lease, epoch int64
		err := rows.Scan(&lease, &epoch)
		held[lease] = epoch
		return err
	}, `select lease, epoch from {leases} where source = ? and owner = ?`, ses.source, ses.relay)
	if err != nil {
		return r, nil, err
	}
	if err := ses.st.notice(ctx, ses.relay); err != nil {
		return r, nil, err
	}
	var others, serving int
	err = ses.st.rowOf(ctx, c, []any{&others, &serving}, `select count(*), coalesce(sum(serves), 0) from {relays}
		where source = ? and relay <> ? and expires_at > `+ses.now+` and not `+ses.gone, ses.source, ses.relay)
	r.Relays += others
	for name := range r.Serving {
		r.Serving[name] += serving
	}
	if err == nil {
		err = ses.beside(ctx, func() error { return ses.confirm(ctx, c) })
	}
	return r, held, err
}

// notice notes which relays have ended, where the database cannot tell.
func (s *Store) notice(ctx context.Context, but int64) error {
	if s.cfg.Presence == nil {
		return nil
	}
	var gone []int64
	err := s.aside.rows(ctx, func(r *sql.Rows) error {
		var relay int64
		err := r.Scan(&relay)
		if relay != but && s.cfg.Presence.Gone(relay) {
			gone = append(gone, relay)
		}
		return err
	}, `select relay from {relays} where source = ? and gone_at = 0`, s.events.source)
	if err != nil || len(gone) == 0 {
		return err
	}
	return s.aside.write(ctx, func(t *tx) error {
		for _, relay := range gone {
			if _, err := t.exec(`update {relays} set gone_at = `+t.now+` where relay = ? and gone_at = 0`, relay); err != nil {
				return err
			}
		}
		return nil
	})
}

// beside writes by the connection of renewals, when it may.
func (ses *session) beside(ctx context.Context, f func() error) error {
	done, err := ses.st.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer done()
	return f()
}

// confirm shows other publishers of the table that what the relay has in hand is no
// dead one's, well before they would take it.
func (ses *session) confirm(ctx context.Context, c *sql.Conn) error {
	if ses.ClaimedAt == "" || !ses.marks() || time.Since(ses.confirmed) < ses.StuckAfter/4 {
		return nil
	}
	ses.confirmed = time.Now()
	for _, l := range ses.leases.All() {
		l.mu.Lock()
		ids := slices.Sorted(maps.Keys(l.hand))
		l.mu.Unlock()
		for chunk := range slices.Chunk(ids, most) {
			in, args := ses.in(chunk)
			// Recent claims are left alone, because an update can fire a trigger that changes the message.
			where, more := ses.held(l.ID)
			where, more = where+` and `+ses.compareTime(ses.ClaimedAt, `<=`, `?`), append(more, -(ses.StuckAfter/8).Microseconds())
			_, err := c.ExecContext(ctx, ses.bind(`update `+ses.byID+` set `+ses.col(ses.ClaimedAt)+` = `+ses.at(ses.ClaimedAt, `0`)+` where `+in+` and `+where, ses.st.prefix),
				slices.Concat(args, more)...)
			if err != nil {
				return fmt.Errorf("renew claimed rows: %w", err)
			}
		}
	}
	return nil
}

// leaveTimeout bounds the last word of a relay.
const leaveTimeout = 10 * time.Second

// Leave implements store.Session. What is still held may be taken over at once, as
// after a death: it has no owner that lives.
func (ses *session) Leave(ctx context.Context) error {
	if ses.ended.Swap(true) {
		return nil
	}
	defer ses.hangUp()
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	err := ses.st.aside.write(ctx, func(t *tx) error {
		_, err := t.exec(`delete from {relays} where relay = ?`, ses.relay)
		return err
	})
	if err != nil {
		return fmt.Errorf("rowstore: leave: %w", err)
	}
	if p := ses.st.cfg.Presence; p != nil {
		p.Forget(ses.relay)
	}
	return nil
}
