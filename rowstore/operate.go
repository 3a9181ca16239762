package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// Retry implements store.Operator.
func (s *Store) Retry(ctx context.Context, target store.Target) (int, error) {
	return s.act(ctx, "retry", store.Redrive, target)
}

// Skip implements store.Operator.
func (s *Store) Skip(ctx context.Context, target store.Target) (int, error) {
	return s.act(ctx, "skip", store.Discard, target)
}

// act performs an action on the rows of a target, and returns the number of changed rows.
func (s *Store) act(ctx context.Context, what string, action store.Action, target store.Target) (int, error) {
	if err := target.Check(); err != nil {
		return 0, fmt.Errorf("rowstore: %s: %w", what, err)
	}
	op := &operation{st: s, ApplyParams: store.ApplyParams{Action: action, Destination: target.Destination, Rows: target.Rows, Named: target.ID != ""}}
	if err := op.findTarget(ctx, target); err != nil {
		return 0, fmt.Errorf("rowstore: find %s: %w", target.ID, s.explain(err))
	}
	changed, err := op.run(ctx)
	if err != nil {
		err = fmt.Errorf("rowstore: %s: %w", what, err)
	}
	return len(changed), err
}

// failedBefore adds those of some rows that another publisher has given up: of them only the
// table tells. Of tasks that a person has named, it adds those that wait, too.
func (e *events) failedBefore(t *tx, ids, named []place, one bool) ([]place, error) {
	if !e.says(e.failedWord()) {
		return ids, nil
	}
	where := e.is(e.Status.Failed)
	if one && e.hasWorkers() {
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

// findTarget selects the rows of a target.
func (op *operation) findTarget(ctx context.Context, target store.Target) error {
	switch {
	case target.Key != "": // the first row that blocks the key, if it has failed
		op.where = `state = 'FAILED' and row_id = (select * from (select row_id from {exceptions}
			where source = ? and live = 1 and holds = 1 and event_key = ? order by row_id limit 1) head)`
		op.args = []any{op.st.events.source, []byte(target.Key)}
		return nil
	case target.Rows != nil:
		return op.findRows(ctx)
	}
	ids, err := op.st.named(ctx, target.ID)
	op.selectRows(ids)
	return err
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
