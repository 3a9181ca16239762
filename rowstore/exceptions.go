package rowstore

import (
	"context"
	"database/sql"
	"math"
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// States of rows in {exceptions}.
const (
	pending    = "PENDING" // was in hand when its owner ended, and is to be sent as any other
	waiting    = "WAITING"
	publishing = "PUBLISHING" // in hand by itself
	failed     = "FAILED"
	discarded  = "DISCARDED"
)

// exception is what there is to be said of a row beside its state.
type exception struct {
	at    place
	key   string
	lane  int
	state string
	// live: relays have to know of it when they read. holds: its key waits for it.
	live, holds                bool
	slow, again                bool
	due                        int64 // microseconds since 1970
	attempts, starts, together int
	waited                     int64
	class, message             string
	last                       int64 // failure
}

const exceptionColumns = `row_id, event_key, lane, state, live, holds, slow, due_at, attempts, waited, starts, together, again, class, message, last_failed`

// scanException reads these columns.
func scanException(r *sql.Rows) (*exception, error) {
	x := &exception{}
	var at, key []byte
	err := r.Scan(&at, &key, &x.lane, &x.state, &x.live, &x.holds, &x.slow, &x.due, &x.attempts, &x.waited, &x.starts, &x.together, &x.again,
		&x.class, &x.message, &x.last)
	x.at, x.key = place(at), string(key)
	return x, err
}

// Sorts of rows, of which a claim has one: what is new, what was in hand when its
// owner gave it back, and what was at a death.
const (
	isNew = iota
	isAgain
	inPieces
)

// sort is that of the exception's row; nil: there is nothing to be said of it.
func (x *exception) sort() int {
	switch {
	case x == nil:
		return isNew
	case x.together > 0:
		return inPieces
	case x.again && x.state == pending:
		return isAgain
	}
	return isNew
}

// exceptions are those that matter for some lanes.
type exceptions struct {
	events *events
	rows   map[place]*exception
	heads  map[string]*exception // of keys that are held back: the first in order
	count  int                   // that bound a lease
	last   [3]place              // by sort: the last row of what is pending
}

func noExceptions(e *events) *exceptions {
	return &exceptions{events: e, rows: map[place]*exception{}, heads: map[string]*exception{}}
}

// liveExceptions names the index, because the primary key would read every FAILED row.
func (d *dialect) liveExceptions() string {
	return `select ` + exceptionColumns + ` from ` + d.exceptionsBy(liveIndex) + ` where source = ? and live = 1`
}

// exceptions reads those of the lease's lanes.
func (l *lease) exceptions(ctx context.Context) (*exceptions, error) {
	xs := noExceptions(l.st.events)
	err := l.st.rows(ctx, func(r *sql.Rows) error {
		x, err := scanException(r)
		if l.Lanes.Has(x.lane) {
			xs.add(x)
		}
		return err
	}, l.st.liveExceptions(), l.st.events.source)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.looks.read = xs
	return xs, err
}

func (xs *exceptions) add(x *exception) {
	xs.rows[x.at] = x
	switch {
	case x.state == pending:
		for sort := isNew; sort <= x.sort(); sort++ {
			xs.last[sort] = max(xs.last[sort], x.at)
		}
		return
	case x.state == waiting, x.state == publishing, x.holds, x.isolated():
		xs.count++
	}
	if !x.holds {
		return
	}
	if h := xs.heads[x.key]; h == nil || xs.events.precedes(x.at, h.at) {
		xs.heads[x.key] = x
	}
}

// putExceptions writes exceptions as they are now, new ones or others.
func (e *events) putExceptions(t *tx, xs []*exception) error {
	const columns = 17
	for chunk := range slices.Chunk(xs, 500) {
		args := make([]any, 0, columns*len(chunk))
		for _, x := range chunk {
			args = append(args, e.source, []byte(x.at), []byte(x.key), x.lane, x.state, bit(x.live), bit(x.holds), bit(x.slow), x.due, min(x.attempts, math.MaxInt32),
				x.waited, x.starts, x.together, bit(x.again), x.class, x.message, x.last)
		}
		_, err := t.exec(`insert into {exceptions} (source, `+exceptionColumns+`) values `+marks(len(chunk), columns)+
			t.upsert(`source, row_id`, `state`, `live`, `holds`, `slow`, `due_at`, `attempts`, `waited`, `starts`, `together`, `again`,
				`class`, `message`, `last_failed`), args...)
		if err != nil {
			return err
		}
	}
	return nil
}

// eachOf runs a statement on some rows of {exceptions}, which ends with its condition.
func (e *events) eachOf(t *tx, ids []place, query string, args ...any) error {
	for chunk := range slices.Chunk(ids, most) {
		in, list := e.rowIDs(chunk)
		if _, err := t.exec(query+` where source = ? and `+in, slices.Concat(args, []any{e.source}, list)...); err != nil {
			return err
		}
	}
	return nil
}

// stands works out whether relays have to know of it, and whether its key waits. What
// has failed or was discarded is not among what they read, if the events' table says so.
func (x *exception) stands(e *events, free bool) {
	x.live, x.holds = true, x.key != ""
	switch x.state {
	case pending:
		x.holds = false
	case failed:
		x.holds = x.holds && !free
		x.live = x.holds || !e.says(e.failedWord())
	case discarded:
		x.live, x.holds = false, false
	}
}

// recoverRows makes what was in hand under a lease come again: after a death in
// pieces, so that the one that kills its process is found in few steps.
func (e *events) recoverRows(t *tx, lease int64, lanes store.LaneSet, clean bool) error {
	hand, err := inHand(t, lease)
	if err != nil {
		return err
	}
	old := map[place]*exception{}
	err = t.rows(func(r *sql.Rows) error {
		x, err := scanException(r)
		if lanes.Has(x.lane) {
			old[x.at] = x
		}
		return err
	}, e.liveExceptions(), e.source)
	if err != nil {
		return err
	}
	var changed []*exception
	sent := make(map[place]bool, len(hand.sent))
	for _, id := range hand.sent {
		sent[id] = true
	}
	for _, x := range old {
		switch {
		case x.state != publishing || sent[x.at]:
		case x.slow:
			hand.sent = append(hand.sent, x.at)
		default: // it was chosen, and never sent
			x.state = waiting
			changed = append(changed, x)
		}
	}
	if err := e.giveBack(t, lease, slices.Concat(hand.sent, hand.chosen)); err != nil {
		return err
	}
	together := storekit.RecoveryBatchSize(len(hand.sent))
	for chunk := range slices.Chunk(hand.sent, most) {
		keys, err := e.keysOf(t, chunk)
		if err != nil {
			return err
		}
		for _, r := range keys {
			x := old[r.at]
			if x == nil {
				x = &exception{at: r.at, key: r.rec.Key, lane: r.rec.Lane, attempts: r.rec.Attempts}
			}
			x.state, x.slow, x.again = pending, false, true
			x.stands(e, false)
			if !clean {
				x.together = together
				if hand.alone {
					x.starts++
				}
			}
			changed = append(changed, x)
		}
	}
	if err := e.putExceptions(t, changed); err != nil {
		return err
	}
	_, err = t.exec(`delete from {claims} where lease = ?`, lease)
	return err
}

// keysOf reads those of some rows that are pending, in order, with their keys.
func (e *events) keysOf(t *tx, ids []place) (out []row, err error) {
	in, args := e.in(ids)
	found := map[place]row{}
	to := scanner{events: e}.reader()
	err = t.rows(func(r *sql.Rows) error {
		var w row
		err := to.scan(r, &w)
		found[w.at] = w
		return err
	}, `select `+e.bare+` from `+e.byID+` where `+e.those(in, e.pending), args...)
	for _, id := range ids {
		if r, ok := found[id]; ok {
			out = append(out, r)
		}
	}
	return out, err
}

// had is what a lease has in hand.
type had struct {
	sent   []place // may have been
	chosen []place // were marked, and not sent
	alone  bool    // it was one, with nothing beside it
}

// inHand are the rows of the claims that a lease has in hand, in order.
func inHand(t *tx, lease int64) (h had, err error) {
	err = t.rows(func(r *sql.Rows) error {
		var doc []byte
		var started, alone bool
		if err := r.Scan(&started, &alone, &doc); err != nil {
			return err
		}
		rows, err := unpack(doc)
		if started {
			h.alone = alone
			h.sent = append(h.sent, rows...)
		} else {
			h.chosen = append(h.chosen, rows...)
		}
		return err
	}, `select started, alone, row_ids from {claims} where lease = ? order by claim`, lease)
	return h, err
}
