package rowstore

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// Retry implements store.Operator.
func (s *Store) Retry(ctx context.Context, target store.Target) (int, error) {
	return s.act(ctx, "retry", target, func(t *tx, ids, stranded []place) error {
		if err := s.events.restore(t, stranded); err != nil {
			return err
		}
		if err := s.events.revive(t, ids); err != nil {
			return err
		}
		// Those that have failed begin anew, the others are hurried.
		return s.events.eachOf(t, t.rejected.others(ids), `
			update {exceptions} set attempts = case when state = 'FAILED' then 0 else attempts end, waited = case when state = 'FAILED' then 0 else waited end,
				starts = 0, together = 0, live = 1, holds = case when octet_length(event_key) > 0 then 1 else 0 end, due_at = `+t.now+`, state = 'WAITING'`)
	}, s.retryInPlace)
}

// Skip implements store.Operator.
func (s *Store) Skip(ctx context.Context, target store.Target) (int, error) {
	return s.act(ctx, "skip", target, func(t *tx, ids, stranded []place) error {
		if err := s.events.finish(t, stranded, true, s.events.unfinished()); err != nil {
			return err
		}
		if err := s.events.discard(t, ids); err != nil {
			return err
		}
		return s.events.eachOf(t, t.rejected.others(slices.Concat(ids, stranded)), `update {exceptions} set state = 'DISCARDED', live = 0, holds = 0`)
	}, nil)
}

// act does something to the rows meant: of an id those that have failed or wait, of a
// key the head, if that has failed, of rows those that have failed. f receives isolated and
// orphaned rows separately, as stranded: they may have the claimed status. fallback, if not nil,
// receives the rows that the database rejected and removes those that it handles.
func (s *Store) act(ctx context.Context, what string, target store.Target, f func(t *tx, ids, stranded []place) error,
	fallback func(context.Context, *rejections) error,
) (int, error) {
	if err := target.Check(); err != nil {
		return 0, fmt.Errorf("rowstore: %s: %w", what, err)
	}
	var ids, stranded []place
	where, args, named, err := s.meant(ctx, target)
	if err != nil || where == "" {
		return 0, err
	}
	source := s.events.source
	rejected, err := s.writeRows(ctx, func(t *tx) error {
		ids, stranded = nil, nil
		if target.Destination != "" {
			var mine int
			if err := t.row([]any{&mine}, `select count(*) from {sources} where source = ? and destination = ?`, source, target.Destination); err != nil || mine == 0 && !(s.events.native() && target.Destination == nobodyYet) {
				return err
			}
		}
		ids, err = readPlaces(t, `select row_id from {exceptions} where source = ? and `+where+` order by row_id`+t.lock, append([]any{source}, args...)...)
		if err == nil {
			ids, err = s.events.failedBefore(t, ids, named, target.ID != "")
		}
		if err == nil {
			stranded, err = readPlaces(t, strandedRows+` and `+where, append([]any{source}, args...)...)
		}
		if err == nil && target.ID != "" {
			var orphans []place
			orphans, err = s.orphansAmong(t, named, t.lock)
			stranded = append(stranded, orphans...)
		}
		if ids = without(ids, stranded); err != nil || len(ids)+len(stranded) == 0 {
			return err
		}
		if err := f(t, ids, stranded); err != nil {
			return err
		}
		_, err = t.exec(`update {sources} set changes = changes + 1 where source = ?`, source)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("rowstore: %s: %w", what, err)
	}
	if fallback != nil {
		err = fallback(ctx, rejected)
	}
	changed := len(rejected.others(slices.Concat(ids, stranded)))
	if err := cmp.Or(err, s.events.rejectedError(rejected)); err != nil {
		return changed, fmt.Errorf("rowstore: %s: %w", what, err)
	}
	return changed, nil
}

// failedBefore adds those of some rows that another publisher has given up: of them only the
// table tells. Of tasks that a person has named, it adds those that wait, too.
func (e *events) failedBefore(t *tx, ids, named []place, one bool) ([]place, error) {
	if !e.says(e.failedWord()) {
		return ids, nil
	}
	where := e.is(e.Status.Failed)
	if one && e.native() {
		where = `(` + where + ` or ` + e.pending + `)`
	}
	known := map[place]bool{}
	for _, id := range ids {
		known[id] = true
	}
	for chunk := range slices.Chunk(named, most) {
		in, args := e.in(chunk)
		err := t.rows(func(r *sql.Rows) error {
			p := e.placeDest()
			err := r.Scan(p.dest()...)
			if at := p.place(); !known[at] {
				ids = append(ids, at)
			}
			return err
		}, `select `+e.places()+` from `+e.byID+` where `+e.those(in, where)+t.lock, args...)
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// readPlaces reads those that a query of {exceptions} gives.
func readPlaces(t *tx, query string, args ...any) (ids []place, err error) {
	err = t.rows(func(r *sql.Rows) error {
		var at []byte
		err := r.Scan(&at)
		ids = append(ids, place(at))
		return err
	}, query, args...)
	return ids, err
}

// meant is the condition for the exceptions that a target means; "": there are none. ids are
// the rows that it names, if it does.
func (s *Store) meant(ctx context.Context, target store.Target) (where string, args []any, ids []place, err error) {
	e := s.events
	if target.Key != "" {
		// The first that holds the key back, if it has failed.
		return `state = 'FAILED' and row_id = (select * from (select row_id from {exceptions}
			where source = ? and live = 1 and holds = 1 and event_key = ? order by row_id limit 1) head)`, []any{e.source, []byte(target.Key)}, nil, nil
	}
	state := `state = 'FAILED'`
	if target.Rows != nil {
		var values []any
		for _, text := range target.Rows {
			if id, ok := e.parseID(text); ok {
				values = append(values, id)
			}
		}
		if len(values) > 0 {
			ids, err = s.placesOf(ctx, values)
		}
	} else {
		state = `state in ('FAILED', 'WAITING')`
		ids, err = s.named(ctx, target.ID)
	}
	if err != nil {
		return "", nil, nil, fmt.Errorf("rowstore: find %s: %w", target.ID, s.explain(err))
	}
	if len(ids) == 0 {
		return "", nil, nil, nil
	}
	in, args := e.rowIDs(ids)
	return state + ` and ` + in, args, ids, nil
}

// placesOf are the places of rows by their ids.
func (s *Store) placesOf(ctx context.Context, values []any) ([]place, error) {
	in, args := s.events.ids(values)
	return s.idsOf(ctx, s.events.byID, `where `+in, args...)
}

// named are the rows that an id means: a row's, or that of an event.
func (s *Store) named(ctx context.Context, id string) ([]place, error) {
	var sc scanner
	sc.events = s.events
	if err := s.row(ctx, []any{&sc.number}, `select coalesce((select number from {sources} where source = ?), 0)`, s.events.source); err != nil {
		return nil, err
	}
	where, args := sc.byName(id)
	if where == "" {
		return nil, nil
	}
	ids, err := s.idsOf(ctx, s.events.table, `where `+where+` limit 1000`, args...)
	return slices.Compact(ids), err
}
