package logstore

import (
	"context"
	"database/sql"
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// Scan implements store.SQLStore.
func (s *Store) Scan(ctx context.Context, p store.ScanParams) (page store.ScanPage, err error) {
	err = s.inspect(ctx, "scan", p.Destination, func(ctx context.Context, v *view) error {
		page, err = streamscan.Scan(ctx, newScanSource(v), p)
		page.Now = time.UnixMicro(v.now).UTC()
		return err
	})
	return page, err
}

// scanSource implements streamscan.JournalSource and streamscan.LateSource.
type scanSource struct {
	*view
	unread *unreadIndexes
}

func newScanSource(v *view) *scanSource {
	return &scanSource{v, &unreadIndexes{view: v, blocked: map[string]*blockedRanges{}}}
}

func (s *scanSource) Destinations() []string { return s.names }

func (s *scanSource) HasLateEvents() bool { return s.order.hasLateEvents() }

func (s *scanSource) Candidates(ctx context.Context, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	switch l.Index {
	case streamscan.Blocked:
		return s.unread.inBlockedKeys(ctx, l)
	case streamscan.Late:
		return s.unread.late(ctx, l)
	case streamscan.Gaps:
		return s.unread.inGaps(ctx, l)
	}
	query, args := lookupSQL(s.db.dialect, l)
	return s.readCandidates(ctx, l, query, args...)
}

// lookupRange ends the statement of a lookup.
const lookupRange = ` id between ?1 and ?2 order by id {order} limit ?3`

// lookupSQL returns the statement of a lookup. Its arguments begin with ?4.
func lookupSQL(d *dialect, l streamscan.Lookup) (query string, args []any) {
	switch {
	case l.Index == streamscan.Journal:
		return `select entry, settled_at from {journal} where entry between ?1 and ?2 order by entry {order} limit ?3`, nil
	case l.Index == streamscan.Head:
		return `select h.head, 0 from {held_keys} h where h.destination = ?4 and ` + d.blockedKeyOf(`?5`) + ` and h.head between ?1 and ?2 limit ?3`,
			[]any{l.Destination, l.Key}
	case l.Index == streamscan.States: // the row of a replay has neither the event's key nor its time
		return `select id, coalesce(case when event_key = '' then (select ` + d.createdAt() + ` from outbox_events e where e.id = x.id) end, created_at)
			from ` + d.statesByState() + ` where destination = ?4 and state = ?5 and (?6 = '' or event_key in (?6, '')) and` + lookupRange,
			[]any{l.Destination, l.State, l.Key}
	case l.Key != "":
		return `select id, ` + d.createdAt() + ` from ` + d.eventsByKey() + ` where {key} = ?4 and` + lookupRange, []any{l.Key}
	case l.Timed():
		since, until := int64(math.MinInt64), int64(math.MaxInt64)
		if !l.Since.IsZero() {
			since = l.Since.UnixMicro()
		}
		if !l.Until.IsZero() {
			until = l.Until.UnixMicro()
		}
		return `select id, ` + d.createdAt() + ` from ` + d.eventsByID() + ` where ` + d.createdAt() + ` between ?4 and ?5 and` + lookupRange, []any{since, until}
	}
	return `select id, ` + d.createdAt() + ` from ` + d.eventsByID() + ` where` + lookupRange, nil
}

// readCandidates runs a query of IDs and creation times. ?1 and ?2 are the lookup's range, and ?3 is its limit.
func (v *view) readCandidates(ctx context.Context, l streamscan.Lookup, query string, args ...any) (out []streamscan.Candidate, err error) {
	var c streamscan.Candidate
	err = v.db.query(ctx, func(r *sql.Rows) (bool, error) {
		err := r.Scan(&c.ID, &c.Micros)
		out = append(out, c)
		return true, err
	}, l.Ordered(query), append([]any{l.From, l.To, l.Limit}, args...)...)
	return out, err
}

func (s *scanSource) FirstUnread(context.Context) (int64, error) {
	return s.order.lastID(s.lowestBase()) + 1, nil
}

// lowestBase returns the position that all leases of the view have passed.
func (v *view) lowestBase() int64 {
	base := int64(math.MaxInt64 - 1)
	for _, d := range v.destinations {
		base = min(base, d.lowestBase())
	}
	return base
}

// LastExcluded has no bound if the oldest events are erased for a destination.
func (s *scanSource) LastExcluded(ctx context.Context) (last int64, err error) {
	oldest, err := s.eventsAfter(ctx, 0, store.MaxRows)
	for _, d := range s.destinations {
		last = max(last, s.order.lastID(d.start.position))
		if slices.ContainsFunc(oldest, func(r row) bool { return d.missedPayload(r.settled, r.erased, r.marker) }) {
			last = math.MaxInt64
		}
	}
	return last, err
}

func (s *scanSource) Rows(ctx context.Context, ids []int64, content store.Content) (map[int64]streamscan.Row, error) {
	columns, inline := `{columns}`, noPayload
	switch content {
	case store.EntryOnly:
		columns = `{bare_columns}`
	case store.WithPayload:
		inline = segmentInline
	}
	rows, err := s.eventsWithIDs(ctx, columns, inline, ids)
	if err == nil && len(rows) < len(ids) {
		rows, err = s.addDeleted(ctx, rows, ids)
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

func (s *scanSource) Payload(ctx context.Context, id int64) ([]byte, error) {
	r := row{eventRef: eventRef{id: id}, large: true}
	_, err := s.db.fetchLarge(ctx, &r)
	return r.rec.Payload, err
}
