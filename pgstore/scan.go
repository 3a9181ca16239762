package pgstore

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// Scan implements store.SQLStore.
func (s *Store) Scan(ctx context.Context, p store.ScanParams) (page store.ScanPage, err error) {
	err = s.diagnose(ctx, "scan", p.Destination, func(ctx context.Context, source scanSource) error {
		page, err = streamscan.Scan(ctx, source, p)
		page.Now = source.now
		return err
	})
	return page, err
}

// diagnose calls read within inspectTimeout. An empty destination selects all.
func (s *Store) diagnose(ctx context.Context, action, destination string, read func(context.Context, scanSource) error) error {
	err := s.inspect(ctx, func(ctx context.Context, v view) error {
		source := scanSource{view: v, destination: destination}
		err := v.q.QueryRow(ctx, `
			select clock_timestamp(), array(select distinct destination from outbox_leases where $1 = '' or destination = $1)`,
			destination).Scan(&source.now, &source.names)
		if err != nil {
			return err
		}
		return read(ctx, source)
	})
	if err != nil {
		return Explain(fmt.Errorf("pgstore: %s: %w", action, err))
	}
	return nil
}

// scanSource implements streamscan.JournalSource.
type scanSource struct {
	view
	destination string // empty: all
	names       []string
	now         time.Time
}

func (s scanSource) Destinations() []string { return s.names }

func (s scanSource) Candidates(ctx context.Context, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	query, args := lookupSQL(l)
	rows, err := s.q.Query(ctx, l.Ordered(query), append([]any{l.From, l.To, l.Limit}, args...)...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(r pgx.CollectableRow) (c streamscan.Candidate, err error) {
		var created *time.Time
		if err = r.Scan(&c.ID, &created); created != nil {
			c.Micros = created.UnixMicro()
		}
		return c, err
	})
}

func (s scanSource) FirstUnread(ctx context.Context) (id int64, err error) {
	err = s.q.QueryRow(ctx, firstUnreadSQL, s.names, countCap).Scan(&id)
	return id, err
}

// LastExcluded has no bound if the oldest events are erased for a destination.
func (s scanSource) LastExcluded(ctx context.Context) (last int64, err error) {
	var contentTypes []string
	err = s.q.QueryRow(ctx, excludedBoundSQL, s.names).Scan(&last, &contentTypes)
	for _, contentType := range contentTypes {
		if slices.ContainsFunc(s.names, expiry.MarkerOf(contentType).Excludes) {
			last = math.MaxInt64
		}
	}
	return last, err
}

func (s scanSource) Rows(ctx context.Context, ids []int64, content store.Content) (map[int64]streamscan.Row, error) {
	out := make(map[int64]streamscan.Row, len(ids))
	err := s.eachEntry(ctx, ids, s.destination, func(r entryRow) {
		// If content is read, a row counts as deleted until the next statement finds it.
		erased := content != store.EntryOnly || r.contentType == nil || expiry.Erased(*r.contentType)
		out[r.id] = streamscan.Row{Entries: append(out[r.id].Entries, r.Entry), Erased: erased}
	})
	if err != nil || content == store.EntryOnly {
		return out, err
	}
	inline := -1
	if content == store.WithPayload {
		inline = segmentInline
	}
	rows, err := s.q.Query(ctx, s.sql.byID, ids, inline)
	if err != nil {
		return nil, err
	}
	var found batch
	err = newReader().rows(rows, &found, math.MaxInt, len(ids))
	for _, r := range found.rows {
		out[r.id] = streamscan.Row{Entries: out[r.id].Entries, Record: r.rec, Erased: r.erased, Large: r.large}
	}
	return out, err
}

func (s scanSource) Payload(ctx context.Context, id int64) (payload []byte, err error) {
	err = s.q.QueryRow(ctx, `select (select payload from outbox_events where id = $1)`, id).Scan(&payload)
	return payload, err
}
