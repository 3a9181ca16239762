package state

import (
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// EventRows updates and deletes rows of the event table. Each statement has a condition, so that
// it does not overwrite what the application or another publisher has written since the row was read.
type EventRows struct {
	m         *mapping.Mapping
	qualifier string // empty, or a quoted schema and a dot
}

// InSchema returns EventRows whose statements name the table's schema, so that they work on any
// connection. schema is the result of catalog.ResolveSchema.
func (e *EventRows) InSchema(schema string) *EventRows {
	if schema == "" {
		return e
	}
	return &EventRows{e.m, e.m.Quote(schema) + `.`}
}

// Change returns an empty Change.
func (e *EventRows) Change() *Change { return &Change{m: e.m} }

// Update applies a change to those of some rows that satisfy a condition, and increments their version.
func (e *EventRows) Update(t *Tx, keys []mapping.SortKey, c *Change, where string, args ...any) error {
	return e.exec(t, keys, func([]mapping.SortKey) (string, []any) { return e.updateStatement(c) }, where, args)
}

func (e *EventRows) updateStatement(c *Change) (string, []any) {
	m := e.m
	if m.Version != "" {
		c = (&Change{m, slices.Clip(c.set)}).Set(m.Version, Increment(m, m.Version, `0`))
	}
	set, args := c.clause()
	return `update ` + e.qualifier + m.ByID + ` set ` + set, args
}

// Delete deletes those of some rows that satisfy a condition.
func (e *EventRows) Delete(t *Tx, keys []mapping.SortKey, where string, args ...any) error {
	return e.exec(t, keys, func([]mapping.SortKey) (string, []any) { return `delete from ` + e.qualifier + e.m.Quoted, nil }, where, args)
}

// exec runs a statement for each chunk of rows. build returns the part that precedes WHERE.
func (e *EventRows) exec(t *Tx, keys []mapping.SortKey, build func(chunk []mapping.SortKey) (string, []any), where string, whereArgs []any) error {
	err := t.inChunks(keys, func(chunk []mapping.SortKey) error {
		statement, statementArgs := build(chunk)
		in, list := e.m.Keys.In(chunk)
		_, err := t.Exec(statement+` where `+t.Narrow(in, where), slices.Concat(statementArgs, list, whereArgs)...)
		return err
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", e.m.Name, err)
	}
	return nil
}

// ClaimedUnder returns the condition that a row is claimed under a lease, as far as the table shows.
func (e *EventRows) ClaimedUnder(lease int64) (string, []any) {
	switch m := e.m; {
	case !m.MarksClaims():
		return m.Where.Open, nil
	case m.ClaimedBy != "":
		return m.Where.Claimed + ` and ` + m.Quote(m.ClaimedBy) + ` = ?`, []any{Owner(lease)}
	default:
		return m.Where.Claimed, nil
	}
}

// Retry records a failed attempt of a claimed row that is to be sent again.
func (e *EventRows) Retry(t *Tx, lease int64, r *mapping.Row, o *store.Outcome) error {
	c := e.Change()
	if e.m.MarksClaims() {
		c.Release()
	}
	return e.updateClaimed(t, lease, r, c.Failure(o))
}

// Fail records the last attempt of a claimed row.
func (e *EventRows) Fail(t *Tx, lease int64, r *mapping.Row, o *store.Outcome) error {
	c := e.Change().Status(store.Failed)
	if c.Empty() && e.m.MarksClaims() { // only the delivery state row shows that it has failed
		c.Status(store.Pending)
	}
	return e.updateClaimed(t, lease, r, c.Failure(o))
}

// updateClaimed changes a claimed row, unless its version has changed. If claims are marked, the
// version is ignored, because a row with a newer version would otherwise stay claimed forever.
func (e *EventRows) updateClaimed(t *Tx, lease int64, r *mapping.Row, c *Change) error {
	if c.Empty() {
		return nil
	}
	where, args := e.ClaimedUnder(lease)
	if m := e.m; m.Version != "" && !m.MarksClaims() {
		where, args = where+` and `+m.Number(m.Version)+` = ?`, append(args, r.Version)
	}
	return e.Update(t, []mapping.SortKey{r.Key}, c, where, args...)
}

// Release makes rows pending that are claimed under a lease, by its present or a former owner.
func (e *EventRows) Release(t *Tx, lease int64, keys []mapping.SortKey) error {
	if !e.m.MarksClaims() || len(keys) == 0 {
		return nil
	}
	where, args := e.ClaimedUnder(lease)
	return e.Update(t, keys, e.Change().Release(), where, args...)
}
