package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

const maxNeighbors = 50

// Event returns the events with an ID, or ErrNotFound.
func (q *Queries) Event(ctx context.Context, r EventRequest) (EventDetails, error) {
	if r.Neighbors < 0 || r.Neighbors > maxNeighbors {
		return EventDetails{}, errorf(ErrInvalid, "neighbors must be between 0 and %d, got %d", maxNeighbors, r.Neighbors)
	}
	if r.Mask.hasRules() {
		ctx = WithMask(ctx, r.Mask)
	}
	details, err := q.details(ctx, DiagnosisRequest{ID: r.ID})
	if err != nil {
		return EventDetails{}, err
	}
	var out EventDetails
	for _, d := range details {
		e := newEventDetail(ctx, d, r.Full)
		e.Batch = q.batchOf(ctx, d)
		for i := range e.Destinations {
			e.Destinations[i].OriginRow = e.OriginRow
		}
		if e.Resend, err = q.verdictsOn(ctx, d); err != nil {
			return EventDetails{}, err
		}
		if r.Neighbors > 0 && e.Key != "" && !e.Unordered {
			if e.Before, err = q.neighbors(ctx, e.Row, store.ScanParams{Key: e.Key, ToRow: e.Row, Descending: true}, r.Neighbors); err != nil {
				return EventDetails{}, err
			}
			reverseRows(e.Before)
			if e.After, err = q.neighbors(ctx, e.Row, store.ScanParams{Key: e.Key, FromRow: e.Row}, r.Neighbors); err != nil {
				return EventDetails{}, err
			}
		}
		out.Events = append(out.Events, e)
	}
	return out, nil
}

// Lookup returns the events that have exactly this event ID or row ID, with their whole
// payloads. Unlike Event, it returns no error if there are none. The events are verbatim:
// a time can be outside the years that encoding/json accepts.
func (s *Service) Lookup(ctx context.Context, id string) ([]EventDetail, error) {
	details, err := s.showResolved(ctx, id)
	if err != nil {
		return nil, err
	}
	events := make([]EventDetail, len(details))
	for i, d := range details {
		e := newEventDetail(ctx, d, true)
		e.Batch = s.batchOf(ctx, d)
		e.CreatedAt, e.AvailableAt, e.Destinations = d.Record.CreatedAt, d.Record.AvailableAt, convertAll(d.Entries, newVerbatimEvent)
		if e.Resend, err = s.verdictsOn(ctx, d); err != nil {
			return nil, err
		}
		events[i] = e
	}
	return events, nil
}

// neighbors reads only one page, because a table need not have an index on the key.
func (q *Queries) neighbors(ctx context.Context, row string, p store.ScanParams, n int) ([]Event, error) {
	p.Limit, p.Content, p.InKeyOrder = n+1, q.listedContent(), true
	page, err := q.scan(ctx, p)
	events := searchResult{events: page.Events}.list()
	return slices.DeleteFunc(events, func(e Event) bool { return e.Row == row || e.Key != p.Key }), err
}

func newEventDetail(ctx context.Context, d store.Detail, full bool) EventDetail {
	r, mask, limit := d.Record, maskOf(ctx), PreviewBytes
	if full {
		limit = 0
	}
	return EventDetail{
		Row: r.Row, OriginRow: originRow(&r), ID: r.ID, Type: r.Type, AggregateType: r.AggregateType, AggregateID: r.AggregateID,
		Key: r.Key, Unordered: r.Unordered, Lane: r.Lane, ContentType: r.ContentType, Traceparent: r.Traceparent,
		CreatedAt: jsonTime(r.CreatedAt), AvailableAt: jsonTime(r.AvailableAt), Deleted: d.Gone,
		Headers: mask.MaskHeaders(r.Headers), Payload: mask.Preview(r.Payload, limit),
		Destinations: convertAll(d.Entries, newEvent),
	}
}

// Detail converts e to the store's representation, with the visible part of the payload.
func (e EventDetail) Detail() store.Detail {
	event := outrider.Event{
		ID: e.ID, Type: e.Type, AggregateType: e.AggregateType, AggregateID: e.AggregateID, Key: e.Key, Unordered: e.Unordered,
		ContentType: e.ContentType, Headers: e.Headers, Traceparent: e.Traceparent, AvailableAt: e.AvailableAt,
		Payload: e.Payload.Bytes(),
	}
	return store.Detail{
		Record:  outrider.Record{Event: event, Row: e.Row, Lane: e.Lane, CreatedAt: e.CreatedAt},
		Entries: convertAll(e.Destinations, Event.Entry), Gone: e.Deleted,
	}
}

// lookUp returns the events with an ID, if any.
func (q *Queries) lookUp(ctx context.Context, id string) ([]store.Detail, error) {
	if id == "" || !filter.Storable(id) {
		return nil, nil
	}
	return q.showResolved(ctx, id)
}

// details returns at least one event, with the entries of the requested destination.
func (q *Queries) details(ctx context.Context, r DiagnosisRequest) ([]store.Detail, error) {
	details, err := q.lookUp(ctx, strings.TrimSpace(r.ID))
	if err != nil {
		return nil, err
	}
	if len(details) == 0 {
		if b := q.batchBefore(ctx, r.ID); b != nil {
			return nil, b.notEnqueued(ErrNotFound, "task "+b.ThenID)
		}
		hint := "it may be in another database or table, its transaction may be open or rolled back, retention may have removed it, or a failover or restore may have lost it"
		if q.cfg.Archive != nil {
			hint += "; removed rows are in the archive (outrider archive list), from which outrider replay --from-archive sends them again"
		}
		return nil, outrider.WithHint(errorf(ErrNotFound, "no %s has the ID or row ID %.80q", q.noun(), r.ID), hint)
	}
	for i := range details {
		d := &details[i]
		d.Entries = slices.DeleteFunc(d.Entries, func(e store.Entry) bool { return r.Destination != "" && e.Destination != r.Destination })
	}
	if len(details[0].Entries) == 0 {
		err = q.checkDestination(ctx, r.Destination)
	}
	return details, err
}
