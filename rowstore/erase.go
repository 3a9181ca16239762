package rowstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/errtext"
	streams "github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/store"
)

// erasure is how the payload column is emptied.
type erasure struct {
	value   string // replaces the payload
	present string // condition: the row has a payload
	labeled bool   // the content type records the erasure, as in the streams
}

const erasureHint = "make the column nullable, or turn off payload erasure for this source"

// newErasure chooses NULL if the column allows it, and otherwise an empty value of its type.
func (s *Store) newErasure(ctx context.Context) (*erasure, error) {
	const turnOff = "turn off payload erasure for this source"
	e := s.events
	c, col := e.columns[e.Payload], e.col(e.Payload)
	if c == nil {
		return nil, outrider.WithHint(errors.New("payload: no column is mapped, so there is nothing to erase"), "map payload, or "+turnOff)
	}
	refuse := func(cause, hint string) (*erasure, error) {
		return nil, outrider.WithHint(fmt.Errorf("payload: column %s cannot be erased because it %s", c.Name, cause), hint)
	}
	identifying := slices.Concat([]string{e.ID, e.EventID, e.AggregateType, e.AggregateID, e.Type, e.Key, e.CreatedAt}, e.Order, e.Except)
	json, err := s.holdsJSON(ctx, c)
	if err != nil {
		return nil, err
	}
	sized := !json && len(c.Words) == 0 && (c.class == texts || c.class == binaries)
	switch {
	case c.Generated:
		return refuse("is generated", turnOff)
	case c.Key || c.Unique || slices.Contains(identifying, c.Name):
		return refuse("also identifies or orders the event", turnOff)
	case e.readsLargeObjects(c.Name):
		return refuse("refers to large objects, which other rows may share", turnOff)
	case c.Null && sized:
		return &erasure{`null`, `octet_length(` + col + `) > 0`, s.builtin()}, nil
	case c.Null:
		return &erasure{`null`, col + ` is not null`, s.builtin()}, nil
	case sized:
		return &erasure{`''`, `octet_length(` + col + `) > 0`, s.builtin()}, nil
	case json:
		return &erasure{`'{}'`, `concat(` + col + `, '') <> '{}'`, s.builtin()}, nil
	}
	return refuse("is NOT NULL and type "+c.Type+" has no empty value", erasureHint)
}

// holdsJSON reports whether a column needs a JSON value as its replacement. In MariaDB, JSON is
// LONGTEXT with a check constraint, which accepts NULL.
func (s *Store) holdsJSON(ctx context.Context, c *Column) (bool, error) {
	if s.kind != outrider.MySQL || c.Type != "longtext" || c.Null {
		return strings.HasPrefix(c.Type, "json"), nil
	}
	var name, definition string
	err := s.row(ctx, []any{&name, &definition}, `show create table `+s.events.table)
	return strings.Contains(definition, `json_valid(`+s.quote(c.Name)+`)`), err
}

// ErasePayloads implements store.Retainer. A payload column that is NOT NULL becomes empty, or {}
// if its type is JSON.
func (s *Store) ErasePayloads(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	x, err := s.expiry(ctx, segment.Periods, true)
	if err == nil {
		err = s.changeSegment(ctx, x, segment, x.eraseRows, record)
	}
	return s.retentionError("erase payloads", err)
}

func (x *expiry) eraseRows(t *tx, rows []agedRow) error {
	set := x.col(x.Payload) + ` = ` + x.erasure.value
	if col := x.col(x.ContentType); x.erasure.labeled { // 255 characters fit every built-in table
		set += `, ` + col + ` = substr(concat(` + x.text(streams.ErasedPrefix) + `, ` + col + `), 1, 255)`
	}
	if col := x.col(x.Error); x.Error != "" { // an error can quote the payload
		set += `, ` + col + ` = case when concat(` + col + `, '') <> '' then ` + x.text(x.fit(x.Error, errtext.Erased)) + ` else ` + col + ` end`
	}
	if x.Version != "" { // an application must not write back its copy of the row
		set += `, ` + x.col(x.Version) + ` = ` + x.next(x.Version, `0`)
	}
	for _, name := range []string{x.PublishedAt, x.ClaimedAt, x.CreatedAt} {
		if name != "" && x.columns[name].Touched { // ON UPDATE would restart the period
			set += `, ` + x.col(name) + ` = ` + x.col(name)
		}
	}
	in, args := x.in(agedPlaces(rows))
	n, err := t.exec(`update `+x.from+` set `+set+` where `+in, args...)
	if t.rowRejected(err) {
		return outrider.WithHint(fmt.Errorf("payload: column %s does not accept %s: %w", x.Payload, x.erasure.value, err), erasureHint)
	}
	if err != nil {
		return err
	}
	if err := x.checkAffected(n, len(rows)); err != nil {
		return err
	}
	// A trigger can restore the payload, or make an updated row pending.
	if err := t.row([]any{&n}, `select count(*) from `+x.from+` where `+x.those(in, `(`+x.erasure.present+` or `+x.unfinished()+`)`), args...); err != nil {
		return err
	}
	if n > 0 {
		return outrider.WithHint(fmt.Errorf("payload: erasing column %s left %d rows pending or not empty, and was rolled back", x.Payload, n),
			"check the table's triggers, "+erasureHint)
	}
	if err := x.eraseErrors(t, agedPlaces(rows)); err != nil {
		return err
	}
	return x.deleteOverrides(t, agedPlaces(rows))
}

// eraseErrors erases the messages in the delivery state rows of finished events.
func (e *events) eraseErrors(t *tx, ids []place) error {
	states, err := readExceptions(t, e.source, ids, ``)
	if err != nil {
		return err
	}
	return e.eachOf(t, slices.Sorted(maps.Keys(states)), `update {exceptions} set message = case when message = '' then message else ? end`, errtext.Erased)
}

// possibleErasure is newErasure, but returns nil if the mapping does not allow erasure.
func (s *Store) possibleErasure(ctx context.Context) (*erasure, error) {
	x, err := s.newErasure(ctx)
	if outrider.Hint(err) != "" { // only refusals have a hint
		err = nil
	}
	return x, err
}

// erasedCondition selects the erased among finished rows. An adopted table has no record of an
// erasure, so every payload that has the erased value counts.
func (s *Store) erasedCondition(ctx context.Context) (string, error) {
	e := s.events
	switch x, err := s.possibleErasure(ctx); {
	case x == nil:
		return `1 = 0`, err
	case x.labeled:
		return e.col(e.Payload) + ` is null and ` + e.col(e.ContentType) + ` like ` + e.text(streams.ErasedPrefix+"%"), nil
	case x.value == `null`:
		return e.col(e.Payload) + ` is null`, nil
	default:
		return `not (` + x.present + `)`, nil
	}
}

// applied is erasedCondition for an archived event. x may be nil.
func (x *erasure) applied(rec *outrider.Record) bool {
	switch {
	case x == nil:
		return false
	case x.labeled:
		return len(rec.Payload) == 0 && streams.Erased(rec.ContentType)
	case x.value == `null`:
		return rec.Payload == nil
	}
	return string(rec.Payload) == strings.Trim(x.value, `'`)
}
