package ops

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// pageSearchTime bounds the search for one page.
const pageSearchTime = 2 * time.Second

// Events returns a page of the events that match a filter.
func (q *Queries) Events(ctx context.Context, r EventsRequest) (EventPage, error) {
	f, err := parseFilter(r.Where)
	if err != nil {
		return EventPage{}, err
	}
	limit, err := resultLimit(r.Limit)
	if err != nil {
		return EventPage{}, err
	}
	from, err := parsePageCursor(r.Cursor)
	if err != nil {
		return EventPage{}, err
	}
	s, err := q.newSearch(ctx, f, q.listedContent())
	if err != nil {
		return EventPage{}, err
	}
	s.params.After, s.params.Descending = from.position, r.Descending != from.backward
	s.params.InKeyOrder = s.params.FromRow+s.params.ToRow == ""
	s.params.ByTime = r.ByTime
	found, err := s.take(ctx, limit)
	if err == nil && len(found.events) == 0 {
		err = q.checkDestination(ctx, s.params.Destination)
	}
	if err != nil {
		return EventPage{}, err
	}
	page := EventPage{Events: found.list(), Where: f.String(), Partial: found.partial, NotByTime: s.notByTime}
	page.Next = pageCursor{found.next, from.backward}.String()
	if q.cfg.Archive != nil && r.Cursor == "" && len(found.events) == 0 && !found.partial && page.Where != "" && slices.Contains(f.States(), store.Published) {
		page.ArchiveCommand = previewCommand("replay --from-archive", page.Where)
	}
	if r.Cursor != "" && len(found.events) > 0 {
		page.Previous = pageCursor{found.events[0].Cursor, !from.backward}.String()
	}
	if from.backward {
		page.Next, page.Previous = page.Previous, page.Next
		reverseRows(page.Events)
	}
	return page, nil
}

// listedContent is what searchResult.list needs. The origin of a copy is in a header.
func (q *Queries) listedContent() store.Content {
	if strings.HasSuffix(q.cfg.Source, ".copies") {
		return store.WithHeaders
	}
	return store.EntryOnly
}

// searchResult is a run of matches in scan order.
type searchResult struct {
	events  []store.Scanned
	next    string
	partial bool
}

func (r searchResult) list() []Event {
	return convertAll(r.events, func(e store.Scanned) Event {
		event := newEvent(e.Entry)
		event.OriginRow = originRow(e.Record)
		return event
	})
}

func originRow(r *outrider.Record) string {
	if r == nil {
		return ""
	}
	return r.Headers[header.CopyRow]
}

// take returns the next matches, up to limit rows. It reads one row ahead to
// avoid returning the cursor of an empty page.
func (s *search) take(ctx context.Context, limit int) (searchResult, error) {
	var r searchResult
	s.params.Limit = min(limit+1, store.MaxRows)
	for start, rows := time.Now(), 0; !s.done; s.params.Limit = store.MaxRows {
		events, err := s.next(ctx)
		if err != nil {
			return r, err
		}
		for _, e := range events {
			if n := len(r.events); n == 0 || r.events[n-1].Row != e.Row {
				if rows++; rows > limit {
					r.next = r.events[n-1].Cursor
					return r, nil
				}
			}
			r.events = append(r.events, e)
		}
		if !s.done && rows == limit {
			r.next = r.events[len(r.events)-1].Cursor
			break
		}
		if !s.done && time.Since(start) > pageSearchTime {
			r.next, r.partial = s.params.After, true
			break
		}
	}
	return r, nil
}

// reverseRows reverses the order of rows, but not of the destinations of a row.
func reverseRows(events []Event) {
	slices.Reverse(events)
	for start, end := 0, 1; end <= len(events); end++ {
		if end == len(events) || events[end].Row != events[start].Row {
			slices.Reverse(events[start:end])
			start = end
		}
	}
}

// pageCursor is a store's cursor and the direction in which to continue.
type pageCursor struct {
	position string
	backward bool
}

func (c pageCursor) String() string {
	if c.position == "" {
		return ""
	}
	direction := "n"
	if c.backward {
		direction = "p"
	}
	return direction + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32([]byte(c.position), crc32.ChecksumIEEE([]byte(c.position))))
}

// parsePageCursor uses the checksum to reject a truncated cursor, which could
// otherwise be another valid position.
func parsePageCursor(s string) (pageCursor, error) {
	if s == "" {
		return pageCursor{}, nil
	}
	if data, err := base64.RawURLEncoding.DecodeString(s[1:]); err == nil && len(data) > crc32.Size {
		if c := (pageCursor{string(data[:len(data)-crc32.Size]), s[0] == 'p'}); c.String() == s {
			return c, nil
		}
	}
	return pageCursor{}, outrider.WithHint(errorf(ErrInvalid, "invalid cursor %.40q", s), "use the cursor of an earlier page, or omit it")
}

// Rows returns one page of store.Inspector.List. EventPage.Next is a row ID, and
// a short page need not be the last one. Events is the more general method.
func (q *Queries) Rows(ctx context.Context, r RowsRequest) (EventPage, error) {
	state, ok := filter.ParseState(r.State)
	if !ok && r.State != "" {
		return EventPage{}, errorf(ErrInvalid, "unknown state %q", r.State)
	}
	if !r.Verbatim && !filter.Storable(r.Destination+" "+r.Key+" "+r.Type+" "+r.After) {
		return EventPage{}, errorf(ErrInvalid, "values must be valid UTF-8 without NUL characters")
	}
	limit, err := resultLimit(r.Limit)
	if err != nil {
		return EventPage{}, err
	}
	convert := newEvent
	if r.Verbatim {
		convert = newVerbatimEvent
	}
	page, err := q.listResolved(ctx, store.ListParams{Destination: r.Destination, State: state, Key: r.Key, Type: r.Type, AfterRow: r.After, Limit: limit})
	found := EventPage{Events: convertAll(page.Entries, convert), Next: page.Next}
	if q.cfg.Archive != nil && r.Key != "" && len(found.Events) == 0 && found.Next == "" && (r.State == "" || state == store.Published) {
		where := FilterTerm("key", r.Key)
		if r.Type != "" {
			where += " " + FilterTerm("type", r.Type)
		}
		if r.Destination != "" {
			where += " " + FilterTerm("destination", r.Destination)
		}
		found.ArchiveCommand = previewCommand("replay --from-archive", where)
	}
	return found, err
}
