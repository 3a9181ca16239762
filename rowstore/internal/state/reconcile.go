package state

import (
	"context"
	"database/sql"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// dueTolerance is how far, in microseconds, a stored time can be from the one that was written,
// because some columns round to whole seconds.
const dueTolerance = 1_500_000

// reconciledRows limits the rows that one call of All examines, apart from the live ones.
const reconciledRows = 10 * MaintenanceBatch

// Reconciler brings the delivery state in line with changes that others have made to event rows. It
// deletes the state of rows that were deleted, finished or given another status, so that no key
// waits for them, and it copies a changed next_attempt. A row that has expired or no longer matches
// stops blocking its key: it is not retried, and if it has failed, it stays FAILED. It counts the FAILED
// rows that were deleted from an adopted table.
type Reconciler struct {
	m         *mapping.Mapping
	states    *DeliveryStates
	sources   *Sources
	deletions Deletions
	log       *slog.Logger
	resume    atomic.Value // the mapping.SortKey after which All continues
}

// corrections are the changes to one batch of delivery state rows.
type corrections struct {
	obsolete    []mapping.SortKey
	abandoned   []mapping.SortKey // retries of unselected rows
	unblocked   []*DeliveryState  // FAILED states of unselected rows
	rescheduled []*DeliveryState
	deleted     int // FAILED rows whose states are among the obsolete ones
}

// All reconciles the delivery state rows. If there are many, it reconciles the live ones, which
// affect claims, and a part of the others. The next call continues after that part.
func (r *Reconciler) All(ctx context.Context, db *DB) error {
	start, _ := r.resume.Load().(mapping.SortKey)
	keys, err := ReadKeys(db.With(ctx), `select row_id from `+r.m.ForceIndex(`{exceptions}`, `primary`)+` where source = ? and row_id > ? order by row_id limit ?`,
		r.m.Source, []byte(start), reconciledRows)
	var next mapping.SortKey
	if len(keys) == reconciledRows {
		next = keys[len(keys)-1]
	}
	if err == nil && (start != "" || next != "") {
		err = r.states.EachLive(db.With(ctx), func(x *DeliveryState) { keys = append(keys, x.Key) }, ``)
	}
	if err != nil {
		return err
	}
	r.resume.Store(next)
	slices.Sort(keys)
	for batch := range slices.Chunk(slices.Compact(keys), MaintenanceBatch) {
		if err := r.Rows(ctx, db, batch); err != nil {
			return err
		}
	}
	return nil
}

// Rows reconciles the state of some rows, except those that another transaction has locked.
func (r *Reconciler) Rows(ctx context.Context, db *DB, keys []mapping.SortKey) error {
	var c corrections
	err := db.Write(ctx, func(t *Tx) error {
		c = corrections{}
		states, err := r.states.Read(t, keys, t.SkipLocked())
		if err != nil || len(states) == 0 {
			return err
		}
		if err := r.compare(t, states, &c); err != nil {
			return err
		}
		return r.write(t, &c)
	})
	if err == nil && len(c.abandoned) > 0 {
		r.log.Warn("event is not retried, because its row has expired or no longer meets the condition in where",
			"table", r.m.Name, "rows", r.m.Keys.Describe(c.abandoned))
	}
	if err == nil && c.deleted > 0 {
		r.log.Warn("something other than Outrider has deleted FAILED rows", "table", r.m.Name, "count", c.deleted)
	}
	return err
}

func (r *Reconciler) write(t *Tx, c *corrections) error {
	if err := r.states.Put(t, slices.Concat(c.rescheduled, c.unblocked)); err != nil {
		return err
	}
	if err := r.states.Delete(t, c.obsolete); err != nil || len(c.obsolete)+len(c.rescheduled)+len(c.unblocked) == 0 {
		return err
	}
	if err := r.sources.wakeRelays(t); err != nil { // polling does not show that a key is free, or that a retry has moved
		return err
	}
	return r.deletions.add(t, c.deleted)
}

// compare finds the states that their event rows contradict.
func (r *Reconciler) compare(t *Tx, states map[mapping.SortKey]*DeliveryState, c *corrections) error {
	m, keys := r.m, slices.Sorted(maps.Keys(states))
	current, missing := map[mapping.SortKey]bool{}, r.failedIDs(states)
	var status string
	var due sql.NullInt64
	var selected, owned bool
	scanner := m.Keys.Scanner()
	dest := scanner.Dest(&status, &due, &selected, &owned)
	in, args := m.Keys.In(keys)
	err := t.Rows(func(rows *sql.Rows) error {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		key := scanner.Key()
		delete(missing, m.Keys.IDKey(key))
		x := states[key]
		if x == nil { // an order column has changed
			return nil
		}
		switch current[key] = r.agrees(x, status); {
		case x.State == Waiting && mapping.IsUnselected(status):
			c.abandoned = append(c.abandoned, key)
		case !current[key]:
		case x.InPlace() && !selected: // it cannot become pending, so it is isolated again
			c.abandoned = append(c.abandoned, key)
			c.unblock(m.Spec, x)
		case x.State == Failed && x.BlocksKey && (!owned || mapping.IsUnselected(status)):
			c.unblock(m.Spec, x)
		case m.NextAttempt != "" && x.State == Waiting && max(due.Int64-x.Due, x.Due-due.Int64) > dueTolerance:
			x.Due = due.Int64 // NULL means at once
			c.rescheduled = append(c.rescheduled, x)
		}
		return nil
	}, `select `+m.Keys.Columns()+`, `+m.Where.State+`, `+m.Times.WaitMicros(m.NextAttempt)+`, case when 1 = 1`+m.Where.Selected()+` then 1 else 0 end,
		case when 1 = 1`+m.Where.Owned+m.Where.Unexpired+` then 1 else 0 end from `+m.ByID+` where `+in, args...)
	if err == nil && m.Fingerprint.Tracked {
		var rows []*mapping.Row
		rows, err = ReadOpen(t, m, keys)
		for _, row := range rows { // a row with another ordering key has reused the ID, or its message was replaced
			if x := states[row.Key]; (x.State == Failed || x.State == Waiting) && !x.Isolated() && x.EventKey != "" && x.EventKey != row.Record.Key {
				current[row.Key] = false
			}
		}
	}
	c.obsolete = slices.DeleteFunc(keys, func(key mapping.SortKey) bool { return current[key] })
	c.deleted = len(missing)
	return err
}

// failedIDs returns the IDKeys of the FAILED rows that count as deleted if they are missing. Unlike a sort
// key, an IDKey still identifies a row after an order column has changed.
func (r *Reconciler) failedIDs(states map[mapping.SortKey]*DeliveryState) map[mapping.SortKey]bool {
	ids := map[mapping.SortKey]bool{}
	for key, x := range states {
		switch {
		case r.m.Builtin, x.State != Failed:
		case x.Class == ClassCompletionRejected: // it was delivered
		case r.m.Delivered == mapping.ByDelete && !x.BlocksKey: // after a reset or a change of its order, a relay may have delivered it
		default:
			ids[r.m.Keys.IDKey(key)] = true
		}
	}
	return ids
}

// unblock makes a state FAILED without blocking its key.
func (c *corrections) unblock(spec *mapping.Spec, x *DeliveryState) {
	x.State, x.Due = Failed, 0
	x.SetBlocking(spec, true)
	x.Live = x.Live || x.Isolated()
	c.unblocked = append(c.unblocked, x)
}

// agrees reports whether a delivery state is possible for a row with a value of mapping.Conditions.State.
func (r *Reconciler) agrees(x *DeliveryState, status string) bool {
	open := status == mapping.Pending || status == mapping.Publishing
	switch {
	case x.Isolated() && (open || status == mapping.Held || mapping.IsUnselected(status)):
		return true
	case x.State == Discarded && !r.m.HasDiscardedStatus(): // only the delivery state records the discard
		return status == mapping.Published
	case status == mapping.Published:
		return false
	case x.State == Failed && r.m.HasFailedStatus():
		return status == mapping.Failed
	case x.State == Failed:
		return open || mapping.IsUnselected(status)
	case x.State == Waiting:
		return open
	}
	return true
}
