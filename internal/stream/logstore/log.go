package logstore

import (
	"context"
	"database/sql"
	"math"
)

// unbounded is the upper limit of a span that reads all committed events.
const unbounded = math.MaxInt64

// span selects the events with positions in (after, upTo].
type span struct {
	after, upTo int64
	key         string // if not empty, only the events of this key
	inline      int    // the size up to which payloads are read
	// need returns how many more events and bytes the reader expects to use. The log may read about
	// that much in advance. With a key, the number of events is also an upper limit.
	need func() (events, bytes int)
}

// eventLog reads events in position order.
type eventLog interface {
	// read calls each for the events of s until it returns false. The row is valid only during the
	// call. If each never returns false, end is the position up to which s was read.
	read(ctx context.Context, s span, each func(*row) bool) (end int64, err error)
	// keys calls each with the row ID and the key of about limit events in (after, upTo].
	keys(ctx context.Context, after, upTo int64, limit int, each func(id int64, key string)) error
	// continuesAfter reports whether events may follow a position.
	continuesAfter(ctx context.Context, pos int64) (bool, error)
	// end returns a position that no committed event exceeds.
	end(ctx context.Context) (int64, error)
	// knownEnd is like end, but it need not include events that have no position yet.
	knownEnd(ctx context.Context) (int64, error)
	// positionsPerID is the distance between the positions of consecutive row IDs.
	positionsPerID() int64
}

// rowIDLog is the eventLog of SQLite, where the position of an event is its row ID.
type rowIDLog struct{ db *database }

func (l rowIDLog) read(ctx context.Context, s span, each func(*row) bool) (end int64, err error) {
	now, err := l.db.time(ctx)
	if err != nil {
		return 0, err
	}
	query, args := `select {columns} from outbox_events e where e.id > ?2 and e.id <= ?3 order by e.id`, []any{s.inline, s.after, s.upTo}
	if s.key != "" {
		events, _ := s.need()
		query = `select {columns} from outbox_events e where {key} = ?4 and e.id > ?2 and e.id <= ?3 order by e.id limit ?5`
		args = append(args, s.key, events+1)
	}
	sc, r := l.db.scanner(now), row{eventRef: eventRef{pos: s.after}}
	err = l.db.query(ctx, func(rows *sql.Rows) (bool, error) {
		if err := sc.scan(rows, &r); err != nil {
			return false, err
		}
		return each(&r), nil
	}, query, args...)
	if s.upTo == unbounded {
		return r.pos, err
	}
	return s.upTo, err
}

func (l rowIDLog) keys(ctx context.Context, after, upTo int64, limit int, each func(id int64, key string)) error {
	return l.db.query(ctx, func(r *sql.Rows) (bool, error) {
		var id int64
		var key string
		err := r.Scan(&id, &key)
		if err == nil {
			each(id, key)
		}
		return true, err
	}, `select e.id, {key} from outbox_events e where e.id > ? and e.id <= ? order by e.id limit ?`, after, upTo, limit)
}

func (l rowIDLog) continuesAfter(ctx context.Context, pos int64) (more bool, err error) {
	err = l.db.row(ctx, []any{&more}, `select exists (select 1 from outbox_events where id > ?)`, pos)
	return more, err
}

func (l rowIDLog) end(ctx context.Context) (id int64, err error) {
	err = l.db.row(ctx, []any{&id}, `select coalesce((select seq from sqlite_sequence where name = 'outbox_events'), 0)`)
	return id, err
}

func (l rowIDLog) knownEnd(ctx context.Context) (int64, error) { return l.end(ctx) }

func (rowIDLog) positionsPerID() int64 { return 1 }
