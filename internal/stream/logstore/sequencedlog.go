package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

// sequencedLog is the eventLog of MySQL, where a sequencer assigns the positions.
type sequencedLog struct {
	db    *database
	order Order

	eventSize atomic.Int64 // the mean size in the last chunk; 0 before the first
	lastTime  atomic.Int64 // a past time of the database
	buffers   sync.Pool    // of *[]row
	recent    recentEvents
}

// The server sends a whole result even if the client stops reading, so the log reads in chunks.
const (
	firstChunk = 256 // while the size of the events is unknown
	maxChunk   = 8192
)

func (l *sequencedLog) read(ctx context.Context, s span, each func(*row) bool) (end int64, err error) {
	buffer, ok := l.buffers.Get().(*[]row)
	if !ok {
		buffer = new([]row)
	}
	defer l.buffers.Put(buffer)
	v, current, err := l.viewOf(ctx, s)
	for read := 0; err == nil; {
		upTo := v.StatementEnd(s.after, min(s.upTo, v.End))
		if s.after >= upTo {
			if current {
				break
			}
			v, err = l.order.Refresh(ctx)
			current = true
			continue
		}
		chunk, limit := s, l.chunkSize(s, read)
		chunk.upTo = upTo
		if *buffer, err = l.readChunk(ctx, v, chunk, limit, (*buffer)[:0]); err != nil {
			break
		}
		rows := *buffer
		if s.after, read = upTo, read+len(rows); len(rows) == limit {
			s.after = rows[limit-1].pos
		}
		i := 0
		for i < len(rows) && each(&rows[i]) {
			i++
		}
		if clear(rows); i < len(rows) {
			break
		}
	}
	return s.after, err
}

// viewOf returns a view from which to read s. If current is false, the reader must refresh the view
// when it reaches its end.
func (l *sequencedLog) viewOf(ctx context.Context, s span) (v myorder.View, current bool, err error) {
	v = l.order.View()
	known := s.upTo // a position that a lease has read before
	if s.upTo == unbounded {
		known = s.after
	}
	switch {
	case v.Halted != "": // Refresh reports the reason
	case s.upTo == unbounded && (s.after < v.End || s.after == v.End && v.ManyGaps()): // slow polls are left to the watcher
		return v, l.order.Watched(), nil
	case s.upTo <= v.End:
		return v, true, nil
	}
	if v, err = l.order.Refresh(ctx); err == nil && v.End < known {
		err = fmt.Errorf("the lease has reached position %d, but outbox_stream ends at %d", known, v.End)
	}
	return v, true, err
}

// chunkSize returns the number of events for the next query. It includes one that does not fit into
// the claim, and grows with the number already read, in case most of them are skipped.
func (l *sequencedLog) chunkSize(s span, read int) int {
	events, bytes := s.need()
	if size := l.eventSize.Load(); size == 0 {
		events = min(events, firstChunk)
	} else {
		events = min(events, bytes/int(size))
	}
	return min(max(events, read/8), maxChunk) + 1
}

// readChunk appends the first events of s to rows, up to limit.
func (l *sequencedLog) readChunk(ctx context.Context, v myorder.View, s span, limit int, rows []row) ([]row, error) {
	if s.key == "" {
		if found, ok := l.recent.read(s.after, min(s.upTo, v.End), limit, rows, l.db.backend.Elapsed()); ok {
			return found, l.confirmDelays(ctx, found)
		}
	}
	columns, args := l.db.dialect.bind(`{columns}`, []any{s.inline})
	r := myorder.Range{After: s.after, UpTo: s.upTo, Columns: columns, Args: args, Limit: limit}
	if s.key != "" {
		r.Key = []byte(s.key)
	}
	var pos sqldb.NullInt
	sc, bytes := l.db.scanner(l.lastTime.Load(), &pos), 0
	collect := func(result *sql.Rows) (bool, error) {
		rows = append(rows, row{})
		event := &rows[len(rows)-1]
		err := sc.scan(result, event)
		event.pos, bytes = pos.Value, bytes+event.size
		return true, err
	}
	statements := v.Statements(r)
	for i := 0; i < len(statements); i++ {
		if err := l.db.query(ctx, collect, statements[i].SQL, statements[i].Args...); err != nil {
			return rows, err
		}
		if i == 0 && len(statements) > 1 && len(rows) == limit { // later late events are not needed
			r.UpTo = rows[limit-1].pos
			statements = v.Statements(r)
		}
	}
	if len(rows) > 0 {
		l.eventSize.Store(int64(max(1, bytes/len(rows))))
	}
	if len(statements) > 1 {
		slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.pos, b.pos) })
	}
	if len(rows) > limit {
		clear(rows[limit:])
		rows = rows[:limit]
	}
	return rows, l.confirmDelays(ctx, rows)
}

// confirmDelays checks the events that seem to be delayed against the current time. Other chunks need
// no query for the time.
func (l *sequencedLog) confirmDelays(ctx context.Context, rows []row) error {
	var now int64
	for i := range rows {
		r := &rows[i]
		if !r.later {
			continue
		}
		if now == 0 {
			var err error
			if now, err = l.db.time(ctx); err != nil {
				return err
			}
			l.lastTime.Store(now)
		}
		r.later = r.rec.AvailableAt.UnixMicro() > now
	}
	return nil
}

func (l *sequencedLog) keys(ctx context.Context, after, upTo int64, limit int, each func(id int64, key string)) error {
	v := l.order.View()
	for _, s := range v.Statements(myorder.Range{After: after, UpTo: v.StatementEnd(after, upTo), Columns: `e.id, e.order_key`, Limit: limit}) {
		err := l.db.query(ctx, func(r *sql.Rows) (bool, error) {
			var pos, id int64
			var key string
			err := r.Scan(&pos, &id, &key)
			if err == nil {
				each(id, key)
			}
			return true, err
		}, s.SQL, s.Args...)
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *sequencedLog) continuesAfter(ctx context.Context, pos int64) (bool, error) {
	if l.order.View().End > pos {
		return true, nil
	}
	v, err := l.order.Refresh(ctx)
	return v.End > pos, err
}

func (l *sequencedLog) end(ctx context.Context) (int64, error) { return l.order.Advance(ctx) }

func (l *sequencedLog) knownEnd(context.Context) (int64, error) { return l.order.View().End, nil }

func (*sequencedLog) positionsPerID() int64 { return 1 << myorder.Shift }
