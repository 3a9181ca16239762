package state

import (
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// EventRows updates and deletes rows of the event table. Each statement has a condition, so that
// it does not overwrite what the application or another publisher has written since the row was read.
type EventRows struct {
	m         *mapping.Mapping
	qualifier string // empty, or a quoted schema and a dot
	foreign   bool   // the statements run in a session of the application
}

// InSchema returns EventRows whose statements name the table's schema, so that they work on any
// connection. schema is the result of catalog.ResolveSchema.
func (e *EventRows) InSchema(schema string) *EventRows {
	rows := &EventRows{m: e.m, foreign: true}
	if schema != "" {
		rows.qualifier = e.m.Quote(schema) + `.`
	}
	return rows
}

// Change returns an empty Change.
func (e *EventRows) Change() *Change { return &Change{m: e.m} }

// Update applies a change to those of some rows that satisfy a condition, and increments their version.
func (e *EventRows) Update(t *Tx, keys []mapping.SortKey, c *Change, where string, args ...any) error {
	return e.exec(t, keys, func([]mapping.SortKey) (string, []any) { return e.updateStatement(c) }, where, args)
}

func (e *EventRows) updateStatement(c *Change) (string, []any) {
	m := e.m
	c = &Change{m, slices.Clip(c.set)}
	for _, a := range m.OnUpdate {
		// In the application's session, the server gives an unmapped column the application's time.
		if !e.foreign || slices.Contains(m.TimeColumns(), a.Column) {
			c.Set(a.Column, a.Value)
		}
	}
	if m.Version != "" {
		c.Set(m.Version, Increment(m, m.Version, `0`))
	}
	set, args := c.Clause()
	return `update ` + e.qualifier + m.ByID + ` set ` + set, args
}

// ReleaseSQL returns a statement without parameters, with which an operator can release claimed rows.
func (e *EventRows) ReleaseSQL(keys []mapping.SortKey) string {
	m := e.m
	ids := make([]string, len(keys))
	for i, key := range keys {
		switch id := m.Keys.ID(key).(type) {
		case string:
			ids[i] = m.Literal(id)
		case []byte:
			if ids[i] = fmt.Sprintf(`x'%x'`, id); m.Kind() == outrider.Postgres {
				ids[i] = fmt.Sprintf(`decode('%x', 'hex')`, id)
			}
		default:
			ids[i] = fmt.Sprint(id)
		}
	}
	update, _ := e.updateStatement(e.Change().Release())
	return update + ` where ` + m.Where.Claimed + ` and ` + m.Quote(m.ID) + ` in (` + strings.Join(ids, `, `) + `);`
}

// Delete deletes those of some rows that satisfy a condition.
func (e *EventRows) Delete(t *Tx, keys []mapping.SortKey, where string, args ...any) error {
	return e.exec(t, keys, func([]mapping.SortKey) (string, []any) { return `delete from ` + e.qualifier + e.m.Quoted, nil }, where, args)
}

// exec runs a statement for each chunk of rows. build returns the part that precedes WHERE.
func (e *EventRows) exec(t *Tx, keys []mapping.SortKey, build func(chunk []mapping.SortKey) (string, []any), where string, whereArgs []any) error {
	err := t.inChunks(keys, func(chunk []mapping.SortKey, filter string) error {
		statement, statementArgs := build(chunk)
		in, list := e.m.Keys.In(chunk)
		_, err := t.Exec(statement+` where `+t.Narrow(in, where)+filter, slices.Concat(statementArgs, list, whereArgs)...)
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

// Undelivered is a claimed row with an outcome that is Waiting or Failed.
type Undelivered struct {
	Row     *mapping.Row
	Outcome *store.Outcome
}

// MarkUndelivered writes the outcomes of claimed rows, unless their versions have changed. If claims are
// marked, the version is ignored, because a row with a newer version would otherwise stay claimed forever.
func (e *EventRows) MarkUndelivered(t *Tx, lease int64, all []Undelivered) error {
	var changes []RowChange
	versions := map[mapping.SortKey]int64{}
	for _, u := range all {
		if c := e.undeliveredChange(u); !c.Empty() {
			changes = append(changes, RowChange{u.Row.Key, c})
			versions[u.Row.Key] = u.Row.Version
		}
	}
	if len(changes) == 0 {
		return nil
	}
	where, args := e.ClaimedUnder(lease)
	if e.m.Version != "" && !e.m.MarksClaims() {
		unchanged, err := e.LockUnchanged(t, versions, t.ForUpdate(), where, args...)
		if err != nil {
			return fmt.Errorf("table %s: %w", e.m.Name, err)
		}
		changes = slices.DeleteFunc(changes, func(c RowChange) bool { return !unchanged[c.Key] })
	}
	return e.UpdateEach(t, changes, where, args...)
}

func (e *EventRows) undeliveredChange(u Undelivered) *Change {
	c, o := e.Change(), u.Outcome
	switch failed := o.State == store.Failed; {
	case failed && e.m.HasFailedStatus():
		c.Status(store.Failed)
	case failed && e.m.MarksClaims(): // only the delivery state row shows that it has failed
		c.Status(store.Pending)
	case e.m.MarksClaims():
		c.Release()
	}
	if !cause.IsRelease(o.Class, o.Message) {
		return c.Failure(o)
	}
	if o.Attempts > u.Row.Record.Attempts && !e.m.CountsClaims() { // immediate retries preceded the release
		c.Attempts(o.Attempts)
	}
	return c.After(e.m.NextAttempt, o.Due) // the Reconciler would otherwise copy the old time
}

// LockUnchanged locks those of some rows that satisfy a condition. It returns the ones that still
// have the given version, or all if no version is mapped. lock is a locking clause.
func (e *EventRows) LockUnchanged(t *Tx, versions map[mapping.SortKey]int64, lock, where string, args ...any) (map[mapping.SortKey]bool, error) {
	m, unchanged := e.m, make(map[mapping.SortKey]bool, len(versions))
	var version int64
	scanner := m.Keys.Scanner()
	dest := scanner.Dest(&version)
	for chunk := range slices.Chunk(slices.Sorted(maps.Keys(versions)), mapping.MaxBatch) {
		in, ids := m.Keys.In(chunk)
		err := t.Rows(func(r *sql.Rows) error {
			err := r.Scan(dest...)
			if key := scanner.Key(); m.Version == "" || version == versions[key] {
				unchanged[key] = true
			}
			return err
		}, `select `+m.Keys.Columns()+`, `+m.Number(m.Version)+` from `+m.ByID+` where `+t.Narrow(in, where)+lock, slices.Concat(ids, args)...)
		if err != nil {
			return nil, err
		}
	}
	return unchanged, nil
}

// Release makes rows pending that are claimed under a lease, by its present or a former owner.
func (e *EventRows) Release(t *Tx, lease int64, keys []mapping.SortKey) error {
	if !e.m.MarksClaims() || len(keys) == 0 {
		return nil
	}
	where, args := e.ClaimedUnder(lease)
	return e.Update(t, keys, e.Change().Release(), where, args...)
}
