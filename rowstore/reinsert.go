package rowstore

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Reinserter = (*Store)(nil)

// Reinsert implements store.Reinserter. A row gets its archived ID and columns back, because the
// event ID can derive from them. An event that was archived after its payload was erased is omitted.
func (s *Store) Reinsert(ctx context.Context, destination string, events []store.Retained, overrides map[string]store.Override, record store.ApplyFunc) (rows []string, err error) {
	r, err := s.newReinserter(ctx, destination, len(events))
	if err == nil {
		err = s.recreatePartitions(ctx, events)
	}
	if err == nil {
		err = s.write(ctx, func(t *tx) (err error) {
			if rows, err = r.insertAll(t, events, overrides); err != nil || record == nil {
				return err
			}
			return record(ctx, t.tx, rows)
		})
	}
	if err != nil {
		return nil, s.retentionError("insert archived events", err)
	}
	return rows, nil
}

// reinserter is the inverse of segmentReader.
type reinserter struct {
	scanner
	others  []Column // all but the payload
	erasure *erasure // nil: payloads cannot be erased
}

func (s *Store) newReinserter(ctx context.Context, destination string, events int) (*reinserter, error) {
	if err := checkRowCount(events); err != nil {
		return nil, err
	}
	if e := s.events; e.readsLargeObjects(e.Payload) || e.readsLargeObjects(e.Headers) {
		return nil, e.unsupported("large objects cannot be recreated from an archive", "read the events with outrider archive restore, and enqueue them again")
	}
	reader, err := s.newSegmentReader(ctx)
	if err != nil {
		return nil, err
	}
	if destination != reader.destination {
		return nil, outrider.WithHint(fmt.Errorf("the table has no destination %q", destination), "outrider status shows its destination")
	}
	erasure, err := s.possibleErasure(ctx)
	return &reinserter{reader.sc, reader.others, erasure}, err
}

func (r *reinserter) insertAll(t *tx, events []store.Retained, overrides map[string]store.Override) ([]string, error) {
	rows := make([]string, len(events))
	var inserted []*row
	for i := range events {
		added, err := r.insert(t, &events[i])
		if err != nil {
			return nil, fmt.Errorf("row %s: %w", events[i].Record.Row, err)
		}
		if added.at != "" {
			rows[i], inserted = events[i].Record.Row, append(inserted, &added)
		}
	}
	ids := placesOfRows(inserted)
	if _, err := r.reopen(t, ids, r.resetting()); err != nil {
		return nil, err
	}
	if err := r.flagReplays(t, inserted); err != nil {
		return nil, err
	}
	return rows, r.announce(t, ids, overrides)
}

const foreignArchiveHint = "replay an archive into the table from which it was written"

// insert inserts a row in its archived state. It returns the zero row if the event is present or erased.
func (r *reinserter) insert(t *tx, event *store.Retained) (row, error) {
	if found, err := r.find(t, &event.Record); err != nil || found.at != "" || r.erasure.applied(&event.Record) {
		return row{}, err
	}
	if event.Columns[r.ID] == nil {
		return row{}, r.unsupported("the archive has no column "+r.ID, foreignArchiveHint)
	}
	statement, args := r.statement(event)
	if _, err := t.exec(statement, args...); err != nil {
		return row{}, err
	}
	found, err := r.find(t, &event.Record)
	if err == nil && found.at == "" {
		err = outrider.WithHint(errors.New("the inserted row did not keep its ID"), "check the table's triggers")
	}
	return found, err
}

// find returns an archived event's row, or the zero row. It fails if the row holds another event.
func (r *reinserter) find(t *tx, rec *outrider.Record) (row, error) {
	id, ok := r.listedID(rec.Row)
	if !ok {
		return row{}, outrider.WithHint(errors.New("not a row ID of this table"), foreignArchiveHint)
	}
	var found row
	in, args := r.ids([]any{id})
	err := t.rows(func(rows *sql.Rows) error { return r.scan(rows, &found) }, `select `+r.bare+` from `+r.byID+` where `+in, args...)
	if err == nil && found.at != "" && found.rec.ID != rec.ID {
		err = outrider.WithHint(fmt.Errorf("the row ID belongs to event %s, not %s", found.rec.ID, rec.ID), foreignArchiveHint)
	}
	return found, err
}

// statement returns the INSERT of an event. Columns that were added later get their defaults.
func (r *reinserter) statement(event *store.Retained) (statement string, args []any) {
	var names, values []string
	add := func(c *Column, value any) {
		placeholder := `?`
		if _, isText := value.(string); isText && r.kind == outrider.Postgres {
			placeholder = `?::text::` + c.Type
		}
		names, values, args = append(names, r.col(c.Name)), append(values, placeholder), append(args, value)
	}
	for i := range r.others {
		c := &r.others[i]
		if text, archived := event.Columns[c.Name]; archived && !c.Generated {
			add(c, r.columnValue(c, text))
		}
	}
	switch c, payload := r.columns[r.Payload], event.Record.Payload; {
	case c == nil || c.Generated:
	case payload == nil && c.Null:
		add(c, nil)
	case len(payload) > 0 && (c.class == binaries || c.base == "bytea" || mysqlBinaryType.MatchString(c.Type)):
		add(c, payload)
	default:
		add(c, string(payload))
	}
	statement = `insert into ` + r.table + ` (` + strings.Join(names, `, `) + `)`
	if r.kind == outrider.Postgres {
		statement += ` overriding system value`
	}
	return statement + ` values (` + strings.Join(values, `, `) + `)`, args
}

// columnValue is the inverse of columnText. PostgreSQL parses its own text.
func (e *events) columnValue(c *Column, text *string) any {
	if text == nil {
		return nil
	}
	binary := e.kind == outrider.SQLite && c.class != texts || e.kind == outrider.MySQL && mysqlBinaryType.MatchString(c.Type)
	if digits, ok := strings.CutPrefix(*text, `\x`); ok && binary {
		if b, err := hex.DecodeString(digits); err == nil {
			return b
		}
	}
	return *text
}
