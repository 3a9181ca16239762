package retention

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/erasure"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const foreignArchiveHint = "replay an archive into the table from which it was written"

// reinserter is the inverse of segmentReader.
type reinserter struct {
	*archiveLayout
	erasure *erasure.Method // nil if payloads cannot be erased
}

func newReinserter(ctx context.Context, o *state.Outbox, destination string, events int) (*reinserter, error) {
	if err := (store.Target{Rows: make([]string, events)}).Check(); err != nil {
		return nil, err
	}
	if o.Content.ReadsLargeObjects(o.Payload) || o.Content.ReadsLargeObjects(o.Headers) {
		return nil, o.Unsupported("large objects cannot be recreated from an archive", "read the events with outrider archive restore, and enqueue them again")
	}
	layout, err := readArchiveLayout(ctx, o)
	if err != nil {
		return nil, err
	}
	if destination != layout.destination {
		return nil, outrider.WithHint(fmt.Errorf("the table has no destination %q", destination), "outrider status shows its destination")
	}
	method, err := erasure.Possible(o.DB.With(ctx), o.Mapping)
	return &reinserter{layout, method}, err
}

// insertAll inserts events and makes them pending. It returns the row ID of each, or "" if it was omitted.
func (r *reinserter) insertAll(t *state.Tx, events []store.Retained, overrides map[string]store.Override) ([]string, error) {
	ids := make([]string, len(events))
	var inserted []*state.Row
	for i := range events {
		row, err := r.insert(t, &events[i])
		if err != nil {
			return nil, fmt.Errorf("row %s: %w", events[i].Record.Row, err)
		}
		if row != nil {
			ids[i], inserted = events[i].Record.Row, append(inserted, row)
		}
	}
	keys := state.KeysOf(inserted)
	if _, err := r.Finisher.Reopen(t, keys, r.Rows.Change().Reset()); err != nil {
		return nil, err
	}
	unselected, err := state.Unselected(t, r.Mapping, keys)
	if err = errors.Join(err, state.UnselectedError(r.Mapping, unselected)); err != nil {
		return nil, err
	}
	if err := r.Flags.PutReplays(t, inserted); err != nil {
		return nil, err
	}
	return ids, r.Announce(t, keys, overrides)
}

// insert inserts a row in its archived state. It returns nil if the event is present or erased.
func (r *reinserter) insert(t *state.Tx, event *store.Retained) (*state.Row, error) {
	if row, err := r.find(t, &event.Record); err != nil || row != nil || r.erasure.Applied(&event.Record) {
		return nil, err
	}
	if event.Columns[r.ID] == nil {
		return nil, r.Unsupported("the archive has no column "+r.ID, foreignArchiveHint)
	}
	statement, args := r.statement(event)
	if _, err := t.Exec(statement, args...); err != nil {
		return nil, err
	}
	row, err := r.find(t, &event.Record)
	if err == nil && row == nil {
		err = outrider.WithHint(errors.New("the inserted row did not keep its ID"), "check the table's triggers")
	}
	return row, err
}

// find returns an archived event's row, or nil. It fails if the row holds another event.
func (r *reinserter) find(t *state.Tx, rec *outrider.Record) (row *state.Row, err error) {
	id, ok := r.Keys.ParseListedID(rec.Row)
	if !ok {
		return nil, outrider.WithHint(errors.New("not a row ID of this table"), foreignArchiveHint)
	}
	in, args := r.Keys.InIDs([]any{id})
	err = t.Rows(func(rows *sql.Rows) error {
		row = &state.Row{}
		return r.Records.Reader(r.number).Scan(rows, &row.Row)
	}, `select `+r.Records.Bare+` from `+r.ByID+` where `+in, args...)
	if err == nil && row != nil {
		err = r.Records.Evaluate(t, &row.Row)
	}
	if err == nil && row != nil && row.Record.ID != rec.ID {
		err = outrider.WithHint(fmt.Errorf("the row ID belongs to event %s, not %s", row.Record.ID, rec.ID), foreignArchiveHint)
	}
	return row, err
}

// statement returns the INSERT of an event. Columns that were added later get their defaults.
func (r *reinserter) statement(event *store.Retained) (statement string, args []any) {
	var names, values []string
	add := func(c *sqldb.Column, value any) {
		placeholder := `?`
		if _, isText := value.(string); isText && r.Kind() == outrider.Postgres {
			placeholder = `?::text::` + c.Type
		}
		names, values, args = append(names, r.Quote(c.Name)), append(values, placeholder), append(args, value)
	}
	for i := range r.others {
		c := &r.others[i]
		if r.NativeTasks && c.Name == "batch" { // that batch has ended, and another one can have its name
			continue
		}
		if text, archived := event.Columns[c.Name]; archived && !c.Generated {
			add(c, r.columnValue(c, text))
		} else if c.Name == r.EventID && c.Nullable && !c.Generated {
			add(c, nil) // a default would replace the derived event ID
		}
	}
	switch c, payload := r.Columns[r.Payload], event.Record.Payload; {
	case c == nil || c.Generated:
	case payload == nil && c.Nullable:
		add(c, nil)
	case len(payload) > 0 && (c.Class == sqldb.Binary || c.BaseType == "bytea" || mysqlBinaryType.MatchString(c.Type)):
		add(c, payload)
	default:
		add(c, string(payload))
	}
	statement = `insert into ` + r.Quoted + ` (` + strings.Join(names, `, `) + `)`
	if r.Kind() == outrider.Postgres {
		statement += ` overriding system value`
	}
	return statement + ` values (` + strings.Join(values, `, `) + `)`, args
}
