package logstore

import (
	"context"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// maxShown is how many events with the same event ID Show returns.
const maxShown = 100

// List implements store.Inspector. It examines a bounded number of rows, so Next can be set on a
// page that is not full.
func (s *Store) List(ctx context.Context, p store.ListParams) (page store.Page, err error) {
	err = s.inspect(ctx, "list", p.Destination, func(ctx context.Context, v *view) error {
		page, err = streamscan.List(ctx, listSource{newScanSource(v)}, p)
		return err
	})
	return page, err
}

// listSource adds the rules of List to a scan.
type listSource struct{ *scanSource }

// Candidates finds all unfinished events of a key whose rows were deleted, not only the one that blocks it.
func (s listSource) Candidates(ctx context.Context, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	if l.Index != streamscan.Head {
		return s.scanSource.Candidates(ctx, l)
	}
	return s.readCandidates(ctx, l, `select id, 0 from {exceptions}`+s.db.dialect.forceIndex(`outbox_stream_exceptions_key_idx`)+`
		where destination = ?4 and event_key = ?5 and state <> 'DISCARDED' and`+lookupRange, l.Destination, l.Key)
}

// Show implements store.Inspector.
func (s *Store) Show(ctx context.Context, id string) (details []store.Detail, err error) {
	err = s.inspect(ctx, "show "+id, "", func(ctx context.Context, v *view) error {
		details, err = v.show(ctx, id)
		return err
	})
	return details, err
}

func (v *view) show(ctx context.Context, id string) ([]store.Detail, error) {
	const anySize = 1 << 30
	ids, err := v.resolveID(ctx, id)
	if err != nil {
		return nil, err
	}
	rows, err := v.eventsWithIDs(ctx, `{columns}`, anySize, ids)
	if err != nil {
		return nil, err
	}
	if rows, err = v.addDeleted(ctx, rows, ids); err != nil {
		return nil, err
	}
	entries, err := v.entries(ctx, rows)
	if err != nil {
		return nil, err
	}
	out := make([]store.Detail, len(rows))
	for i := range rows {
		out[i] = store.Detail{Record: rows[i].rec, Entries: entries[i], Gone: rows[i].gone}
	}
	return out, nil
}

// resolveID returns the row IDs that a row ID or an event ID stands for, including those of deleted
// events that have a delivery state row.
func (v *view) resolveID(ctx context.Context, id string) ([]int64, error) {
	rowID, eventID := parseTargetID(id)
	if eventID == "" {
		return []int64{rowID}, nil
	}
	query, args := v.db.withEventID(`e.id`, eventID, maxShown)
	ids, err := v.db.queryIDs(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	for _, name := range v.names {
		more, err := v.db.queryIDs(ctx, `select id from {exceptions} where destination = ? and event_id = ? order by id limit ?`, name, eventID, maxShown)
		if err != nil {
			return nil, err
		}
		ids = append(ids, more...)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return ids[:min(len(ids), maxShown)], nil
}

// parseTargetID returns either a row ID or a normalized event ID.
func parseTargetID(id string) (rowID int64, eventID string) {
	if n, err := strconv.ParseInt(id, 10, 64); err == nil {
		return n, ""
	}
	if normalized, err := outrider.ParseID(id); err == nil {
		return 0, normalized
	}
	return 0, id
}

// withEventID returns a query for some columns of the events that have an event ID.
func (db *database) withEventID(columns, eventID string, limit int) (query string, args []any) {
	query = `select ` + columns + ` from outbox_events e` + db.dialect.forceIndex(`outbox_events_event_id_idx`) + ` where e.event_id = ? order by e.id limit ?`
	if db.dialect.kind != outrider.MySQL {
		return query, []any{eventID, limit}
	}
	var stored any // NULL, which matches nothing, unless the ID is a UUID
	var derivedFrom int64
	if u, ok := rowid.ParseUUID(eventID); ok {
		stored, derivedFrom = u[:], rowid.OfDerived(db.number.Load(), u)
	}
	return `(` + query + `) union all (select ` + columns + ` from outbox_events e where e.id = ? and e.event_id is null)`, []any{stored, limit, derivedFrom}
}

// FindRows implements store.SQLStore.
func (s *Store) FindRows(ctx context.Context, ids []string) (rows []string, err error) {
	err = s.inspect(ctx, "find rows", "", func(ctx context.Context, v *view) error {
		found, err := v.findRows(ctx, ids)
		rows = streamscan.RowNames(found)
		return err
	})
	return rows, err
}

func (v *view) findRows(ctx context.Context, ids []string) (rows []int64, err error) {
	var events, stored, derivedFrom []any
	for _, id := range ids {
		rowID, eventID := parseTargetID(id)
		if eventID == "" {
			rows = append(rows, rowID)
			continue
		}
		events = append(events, eventID)
		if v.db.dialect.kind != outrider.MySQL {
			stored = append(stored, eventID)
		} else if u, ok := rowid.ParseUUID(eventID); ok {
			stored, derivedFrom = append(stored, u[:]), append(derivedFrom, rowid.OfDerived(v.db.number.Load(), u))
		}
	}
	add := func(list []any, query string, args ...any) {
		if err == nil && len(list) > 0 {
			var found []int64
			found, err = v.db.queryIDs(ctx, query+sqldb.Placeholders(1, len(list)), append(args, list...)...)
			rows = append(rows, found...)
		}
	}
	add(stored, `select e.id from outbox_events e`+v.db.dialect.forceIndex(`outbox_events_event_id_idx`)+` where e.event_id in `)
	add(derivedFrom, `select e.id from `+v.db.dialect.eventsByID()+` where e.event_id is null and e.id in `)
	for _, name := range v.names {
		add(events, `select id from {exceptions} where destination = ? and event_id in `, name)
	}
	return rows, err
}

// BlockingRow implements store.SQLStore.
func (s *Store) BlockingRow(ctx context.Context, destination, key string) (row string, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	err = s.row(ctx, []any{&row}, `
		select coalesce(max(h.head), '') from {held_keys} h where h.destination = ? and `+s.dialect.blockedKeyOf(`?`), destination, key)
	if err != nil {
		return "", s.errorf("find the event that blocks a key: %w", err)
	}
	return row, nil
}
