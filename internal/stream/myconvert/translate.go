package myconvert

import (
	"cmp"
	"crypto/sha256"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

// A translator turns the events that are not PUBLISHED into the state of a lease. It receives them
// in position order.
type translator struct {
	destination string
	now         int64
	base        int64            // the lease starts after this position
	heads       map[string]int64 // see readHeads
	held        map[string]bool  // keys whose later events are read through a blocked key
	room        int              // see Config.MaxStragglers

	// The arguments of the pending writes.
	states, keys, omitted []any
}

// translate writes the delivery state rows and blocked keys of a destination, and returns the
// position of its lease.
func translate(t *sqldb.Tx, v myorder.View, d destination, maxStragglers int) (base int64, err error) {
	tr := &translator{destination: d.name, held: map[string]bool{}, room: maxStragglers}
	if err := t.Row([]any{&tr.now}, `select `+t.Now()); err != nil {
		return 0, err
	}
	if tr.base, err = lastTouched(t, v); err != nil {
		return 0, err
	}
	if tr.heads, err = readHeads(t); err != nil {
		return 0, err
	}
	open, err := listOpen(t, v, tr.base)
	if err != nil {
		return 0, err
	}
	for chunk := range slices.Chunk(open, batchSize) {
		events, err := readEvents(t, d.number, chunk)
		if err != nil {
			return 0, err
		}
		for _, e := range events {
			tr.add(e)
		}
		if err := tr.flush(t); err != nil {
			return 0, err
		}
	}
	return tr.base, nil
}

// outcome returns the state and due time of the delivery state row that an event needs, or "" for
// an event that can be sent like a new one.
func (tr *translator) outcome(e *event) (state string, dueAt int64) {
	switch h := e.history; {
	case e.column == discarded:
		return discarded, cmp.Or(e.doneAt, h.dueAt, tr.now)
	case e.column == failed, h.live && h.state == failed:
		return failed, 0
	case h.live && h.state == waiting:
		return waiting, max(h.dueAt, 1)
	case h.live && (h.state == publishing || h.attempts > 0 || h.starts > 0), e.overridden:
		return waiting, max(tr.now, e.availableAt) // the stream applies overrides only to delivery state rows
	}
	return "", 0
}

func (tr *translator) add(e *event) {
	state, dueAt := tr.outcome(e)
	head, held := tr.heads[e.key], tr.held[e.key]
	delayed := e.availableAt > tr.now
	switch {
	case state != "":
		tr.addState(e, state, dueAt)
		// A retry that blocks no key in the row layout is still sent before the key's later events.
		leads := head == 0 && !held && e.key != "" && state == waiting && !delayed && e.position <= tr.base
		if head == e.id || leads {
			tr.hold(e, e.id)
		}
	case held: // read through its blocked key
	case head != 0: // a blocked key reads only the events after its head
		tr.addState(e, scheduled, max(tr.now, e.availableAt))
	case e.position > tr.base: // read by the lease
	case delayed:
		tr.addState(e, scheduled, e.availableAt)
	case tr.room == 0:
		tr.base = e.position - 1
	case e.key == "":
		tr.room--
		tr.addState(e, scheduled, tr.now)
	default:
		tr.room--
		tr.hold(e, 0)
	}
}

const stateColumns = 17

// addState adds a delivery state row. A lease or blocked key that reads the event's position must
// not send it too, and omits it if the state column is not PENDING.
func (tr *translator) addState(e *event, state string, dueAt int64) {
	h := e.history
	tr.states = append(tr.states, tr.destination, e.id, e.position, e.lane(), []byte(e.key), e.eventID, e.eventType, state, nullIfZero(dueAt),
		h.attempts, h.starts, h.together, h.class, h.message, e.createdAt, h.waited, nullIfZero(h.lastFailed))
	if e.column == pending && (e.position > tr.base || tr.held[e.key]) {
		tr.omitted = append(tr.omitted, e.id)
	}
}

const keyColumns = 8

// hold blocks a key from an event on. head is the event's row ID, or 0 if the key can continue at once.
func (tr *translator) hold(e *event, head int64) {
	hash := sha256.Sum256([]byte(e.key))
	tr.held[e.key] = true
	tr.keys = append(tr.keys, tr.destination, hash[:], []byte(e.key), e.lane(), nullIfZero(head), e.position, e.position-1, cmp.Or(e.history.lastFailed, tr.now))
}

func (tr *translator) flush(t *sqldb.Tx) error {
	for _, s := range []myorder.Statement{
		{Args: tr.states, SQL: `insert into outbox_stream_exceptions (destination, id, position, lane, event_key, event_id, event_type, state, due_at,
			attempts, starts, together, class, message, created_at, waited, last_failed) values ` + sqldb.Placeholders(len(tr.states)/stateColumns, stateColumns)},
		{Args: tr.keys, SQL: `insert into outbox_stream_held_keys (destination, key_hash, event_key, lane, head, head_position, at, since) values ` +
			sqldb.Placeholders(len(tr.keys)/keyColumns, keyColumns)},
		{Args: tr.omitted, SQL: `update outbox_events force index (primary) set state = 'FAILED' where id in ` + sqldb.Placeholders(1, len(tr.omitted))},
	} {
		if len(s.Args) == 0 {
			continue
		}
		if _, err := t.Exec(s.SQL, s.Args...); err != nil {
			return err
		}
	}
	tr.states, tr.keys, tr.omitted = nil, nil, nil
	return nil
}

func nullIfZero(n int64) sql.NullInt64 { return sql.NullInt64{Int64: n, Valid: n != 0} }
