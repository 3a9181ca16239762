package logstore

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Scanner = (*Store)(nil)

// Scan implements store.Scanner.
func (s *Store) Scan(ctx context.Context, p store.ScanParams) (page store.ScanPage, err error) {
	err = s.diagnose(ctx, "scan", p.Destination, func(ctx context.Context, source scanSource) error {
		page, err = streamscan.Scan(ctx, source, p)
		page.Now = time.UnixMicro(source.now).UTC()
		return err
	})
	return page, err
}

// diagnose calls read within inspectTimeout. An empty destination selects all.
func (s *Store) diagnose(ctx context.Context, action, destination string, read func(context.Context, scanSource) error) error {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	v, err := s.look(ctx, destination)
	if err == nil {
		err = read(ctx, scanSource{v})
	}
	if err != nil {
		return s.errorf("%s: %w", action, err)
	}
	return nil
}

// scanSource implements streamscan.JournalSource.
type scanSource struct{ *view }

func (s scanSource) Destinations() []string { return s.names }

// lookupSQL returns the statement of a lookup. ?1 and ?2 are its range, and ?3 is its limit.
func lookupSQL(l streamscan.Lookup) (query string, args []any) {
	const page = ` id between ?1 and ?2 order by id {order} limit ?3`
	switch {
	case l.Index == streamscan.Journal:
		return `select entry, settled_at from outbox_journal where entry between ?1 and ?2 order by entry {order} limit ?3`, nil
	case l.Index == streamscan.Head:
		return `select head, 0 from outbox_held_keys where destination = ?4 and event_key = ?5 and head between ?1 and ?2 limit ?3`, []any{l.Destination, l.Key}
	case l.Index == streamscan.States: // the row of a replay has neither the event's key nor its time
		return `
			select id, coalesce(case when event_key = '' then (select e.created_at from outbox_events e where e.id = x.id) end, created_at)
			from outbox_exceptions x indexed by outbox_exceptions_state_idx
			where destination = ?4 and state = ?5 and (?6 = '' or event_key in (?6, '')) and` + page, []any{l.Destination, l.State, l.Key}
	case l.Index == streamscan.Blocked && l.Key != "":
		return fmt.Sprintf(blockedSQL, `and h.event_key = ?5`), []any{l.Destination, l.Key}
	case l.Index == streamscan.Blocked:
		return fmt.Sprintf(blockedSQL, ``), []any{l.Destination}
	case l.Key != "":
		return `select id, created_at from outbox_events where coalesce(event_key, aggregate_id) = ?4 and` + page, []any{l.Key}
	case l.Timed():
		since, until := int64(math.MinInt64), int64(math.MaxInt64)
		if !l.Since.IsZero() {
			since = l.Since.UnixMicro()
		}
		if !l.Until.IsZero() {
			until = l.Until.UnixMicro()
		}
		return `select id, created_at from outbox_events where created_at between ?4 and ?5 and` + page, []any{since, until}
	}
	return `select id, created_at from outbox_events where` + page, nil
}

// blockedSQL reads each key in order, so SQLite leaves a key at the first row that
// cannot enter the result. The unary plus removes an affinity that the index lacks.
const blockedSQL = `
	select found.id, 0 from outbox_held_keys h cross join outbox_events found indexed by outbox_events_key_idx
		on coalesce(found.event_key, found.aggregate_id) = +h.event_key
		and found.id > max(h.at, coalesce(h.head, 0), ?1 - 1) and found.id <= ?2
	where h.destination = ?4 and h.joined = 0 %s order by found.id {order} limit ?3`

func (s scanSource) Candidates(ctx context.Context, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	query, args := lookupSQL(l)
	var out []streamscan.Candidate
	var c streamscan.Candidate
	err := s.s.query(ctx, func(r *sql.Rows) (bool, error) {
		err := r.Scan(&c.ID, &c.Micros)
		out = append(out, c)
		return true, err
	}, l.Ordered(query), append([]any{l.From, l.To, l.Limit}, args...)...)
	return out, err
}

func (s scanSource) FirstUnread(context.Context) (int64, error) {
	base := int64(math.MaxInt64 - 1)
	for _, d := range s.dests {
		for lane := range d.lanes {
			base = min(base, d.lease(lane).base)
		}
	}
	return base + 1, nil
}

// LastExcluded has no bound if the oldest events are erased for a destination.
func (s scanSource) LastExcluded(ctx context.Context) (last int64, err error) {
	oldest, err := bareRows(ctx, s.s.database, s.now, listAllSQL, 0, 0, store.MaxRows)
	for name, d := range s.dests {
		last = max(last, d.start.last)
		if slices.ContainsFunc(oldest, func(r row) bool { return r.marker.Excludes(name) }) {
			last = math.MaxInt64
		}
	}
	return last, err
}

func (s scanSource) Rows(ctx context.Context, ids []int64, content store.Content) (map[int64]streamscan.Row, error) {
	query, inline := eventsSQL, -1
	switch content {
	case store.EntryOnly:
		query = `select ` + bareColumns + ` from json_each(?2) j cross join outbox_events e on e.id = j.value`
	case store.WithPayload:
		inline = segmentInline
	}
	rows, err := bareRows(ctx, s.s.database, s.now, query, inline, numbers(ids))
	if err == nil && len(rows) < len(ids) {
		rows, err = s.addLeft(ctx, rows, len(ids), `x.id in (select value from json_each(?))`, numbers(ids))
	}
	if err != nil {
		return nil, err
	}
	entries, err := s.entries(ctx, rows)
	if err != nil {
		return nil, err
	}
	out := make(map[int64]streamscan.Row, len(rows))
	for i, r := range rows {
		found := streamscan.Row{Entries: entries[i], Erased: r.gone || r.erased, Large: r.large}
		if !r.gone {
			found.Record = &r.rec
		}
		out[r.id] = found
	}
	return out, nil
}

func (s scanSource) Payload(ctx context.Context, id int64) ([]byte, error) {
	r := row{id: id, large: true}
	_, err := s.s.fetchLarge(ctx, &r)
	return r.rec.Payload, err
}
