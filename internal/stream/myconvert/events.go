package myconvert

import (
	"cmp"
	"database/sql"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

// States of events and of delivery state rows.
const (
	pending    = "PENDING"
	waiting    = "WAITING"
	publishing = "PUBLISHING"
	scheduled  = "SCHEDULED"
	failed     = "FAILED"
	discarded  = "DISCARDED"
)

// batchSize keeps a statement with the longest keys and messages below MariaDB's max_allowed_packet.
const batchSize = 300

// located is the row ID and the position of an event.
type located struct{ id, position int64 }

// An event is a row that is not PUBLISHED. Times are in microseconds, or 0 if they are unset.
type event struct {
	located
	key, eventID, eventType, column string
	createdAt, availableAt, doneAt  int64
	overridden                      bool
	history                         history
}

// history is an event's delivery state row in the row layout, or the zero value.
type history struct {
	state, class, message      string
	live                       bool
	dueAt, waited, lastFailed  int64
	attempts, starts, together int
}

func (e *event) lane() int {
	if e.key == "" {
		return int(e.id % outrider.Lanes)
	}
	return outrider.Lane(e.key)
}

// idOfState decodes outbox_exceptions.row_id, and stateOfID encodes it.
const (
	idOfState = `cast(cast(conv(hex(x.row_id), 16, 10) as unsigned) ^ (1 << 63) as signed)`
	stateOfID = `unhex(hex(e.id ^ (1 << 63)))`
)

// lastTouched returns the highest position that a relay or an operator has acted on. All events
// after it are PENDING and have no history.
func lastTouched(t *sqldb.Tx, v myorder.View) (position int64, err error) {
	var id, late int64
	err = t.Row([]any{&id}, `select greatest(
		coalesce((select id from outbox_events force index (primary) where state <> 'PENDING' order by id desc limit 1), 0),
		coalesce((select max(`+idOfState+`) from outbox_exceptions x), 0))`)
	if err == nil {
		err = t.Row([]any{&late}, `select coalesce(max(position), 0) from outbox_stream_late where id <= ?`, id)
	}
	return max(min(id, v.High)<<myorder.Shift, late), err
}

// listOpen returns the events up to a position that are not PUBLISHED, in position order.
func listOpen(t *sqldb.Tx, v myorder.View, upTo int64) (open []located, err error) {
	var ids []int64
	err = t.Rows(func(r *sql.Rows) error {
		ids = append(ids, 0)
		return r.Scan(&ids[len(ids)-1])
	}, `select id from outbox_events force index (outbox_events_state_idx)
		where state in ('PENDING', 'FAILED', 'DISCARDED') and id between 1 and ?`, upTo>>myorder.Shift)
	if err != nil {
		return nil, err
	}
	for chunk := range slices.Chunk(ids, 10000) {
		positions, err := v.Positions(t, chunk) // omits events that were committed after v
		if err != nil {
			return nil, err
		}
		for id, position := range positions {
			if position <= upTo {
				open = append(open, located{id, position})
			}
		}
	}
	slices.SortFunc(open, func(a, b located) int { return cmp.Compare(a.position, b.position) })
	return open, nil
}

// readEvents reads some events in the given order. It omits those that have been deleted.
func readEvents(t *sqldb.Tx, number int64, rows []located) (events []*event, err error) {
	positions := make(map[int64]int64, len(rows))
	ids := make([]string, len(rows))
	for i, r := range rows {
		positions[r.id], ids[i] = r.position, strconv.FormatInt(r.id, 10)
	}
	err = t.Rows(func(r *sql.Rows) error {
		var e event
		var stored []byte
		h := &e.history
		err := r.Scan(&e.id, &stored, &e.key, &e.eventType, &e.column, &e.createdAt, &e.availableAt, &e.doneAt, &e.overridden,
			&h.state, &h.class, &h.message, &h.live, &h.dueAt, &h.waited, &h.lastFailed, &h.attempts, &h.starts, &h.together)
		if e.position, e.eventID = positions[e.id], rowid.Derive(number, e.id); stored != nil {
			e.eventID = rowid.FormatUUID(stored)
		}
		events = append(events, &e)
		return err
	}, `select e.id, e.event_id, e.order_key, e.event_type, e.state, cast(unix_timestamp(e.created_at) * 1000000 as signed),
			coalesce(e.available_at, 0), coalesce(e.done_at, 0), f.row_id is not null,
			coalesce(x.state, ''), coalesce(x.class, ''), coalesce(x.message, ''), coalesce(x.live, 0), coalesce(x.due_at, 0),
			coalesce(x.waited, 0), coalesce(x.last_failed, 0), coalesce(x.attempts, 0), coalesce(x.starts, 0), coalesce(x.together, 0)
		from outbox_events e force index (primary)
		left join outbox_exceptions x force index (primary) on x.`+FencedColumn+` = `+source+` and x.row_id = `+stateOfID+`
		left join outbox_exceptions f force index (primary)
			on f.`+FencedColumn+` = 'flags of outbox_events' and f.row_id = `+stateOfID+` and f.state = 'OVERRIDDEN'
		where e.id in (`+strings.Join(ids, ",")+`)`)
	slices.SortFunc(events, func(a, b *event) int { return cmp.Compare(a.position, b.position) })
	return events, err
}

// readHeads returns the row ID of the event that blocks each key. The stream layout has one such
// event for each key, so it is the first FAILED one, or else the first one.
func readHeads(t *sqldb.Tx) (heads map[string]int64, err error) {
	heads = map[string]int64{}
	err = t.Rows(func(r *sql.Rows) error {
		var key string
		var id int64
		err := r.Scan(&key, &id)
		if heads[key] == 0 {
			heads[key] = id
		}
		return err
	}, `select straight_join e.order_key, e.id from outbox_exceptions x join outbox_events e on e.id = `+idOfState+`
		where x.`+FencedColumn+` = `+source+` and x.live = 1 and x.holds = 1 and e.state in ('PENDING', 'FAILED') and length(e.order_key) > 0
		order by x.state = 'FAILED' desc, e.id`)
	return heads, err
}
