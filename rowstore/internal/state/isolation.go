package state

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// Error classes of isolated rows.
const (
	ClassClaimRejected      = errtext.ClassClaimRejected      // not sent
	ClassUpdateRejected     = errtext.ClassUpdateRejected     // a failure or a release was not written
	ClassCompletionRejected = errtext.ClassCompletionRejected // delivered, but not marked or deleted
)

const (
	rejectedClass = `class in ('` + ClassClaimRejected + `', '` + ClassUpdateRejected + `', '` + ClassCompletionRejected + `')`

	// IsIsolated is the condition that a live delivery state row belongs to an isolated row.
	IsIsolated = `state = '` + Failed + `' and ` + rejectedClass
	// IsolatedRows selects the isolated rows of the source that is its argument.
	IsolatedRows = `select row_id from {exceptions} where source = ? and live = 1 and ` + IsIsolated
	// StrandedRows is IsolatedRows with the rows that wait for a retry in place.
	StrandedRows = `select row_id from {exceptions} where source = ? and live = 1 and state in ('` + Failed + `', '` + Waiting + `') and ` + rejectedClass
)

// Isolated reports whether x describes an isolated row. x may be nil.
func (x *DeliveryState) Isolated() bool {
	return x.Is(Failed) && errtext.IsDatabaseClass(x.Class)
}

// InPlace reports whether x describes a row that waits for a retry in place. x may be nil.
//
// A unique index can prevent a failed row from becoming pending while a later row of its key is
// pending, and that row waits for the failed one. The failed row then keeps the claimed status in
// its table, and is claimed again from there.
func (x *DeliveryState) InPlace() bool { return x.Is(Waiting) && x.Class == ClassUpdateRejected }

// Isolation keeps a row that is unreadable, or whose update the database rejects, from stopping
// the others. An isolated row keeps its status in the event table, and is FAILED in {exceptions}.
type Isolation struct {
	m        *mapping.Mapping
	rows     *EventRows
	states   *DeliveryStates
	flags    *Flags
	finisher *Finisher
	sources  *Sources
	log      *slog.Logger
}

// Write is like DB.WriteRows, but also isolates the rejected rows, in the same transaction.
func (s *Isolation) Write(ctx context.Context, db *DB, f func(*Tx) error) error {
	var isolated []*DeliveryState
	_, err := db.WriteRows(ctx, func(t *Tx) (err error) {
		if err = f(t); err == nil && len(t.Rejected.Rows) > 0 {
			isolated, err = s.isolate(t)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, x := range isolated {
		message := "row isolated as FAILED; correct the cause, then retry or skip it"
		switch {
		case x.refused != nil:
			message = "row isolated as FAILED; correct the cause, and its outcome is recorded automatically"
		case x.Class == ClassClaimRejected:
			message = "row isolated as FAILED; correct the cause, and it is tried again automatically"
		case x.Class == ClassCompletionRejected:
			message = "row completed, but its update was rejected; it will not be repeated, and is isolated until the database accepts the update"
		}
		s.log.Error(message, "table", s.m.Name, "row", s.m.Keys.RowID(x.Key), "class", x.Class, "error", errtext.Logged(x.Message))
	}
	return nil
}

func (s *Isolation) isolate(t *Tx) (states []*DeliveryState, err error) {
	var now int64
	if err := t.Row([]any{&now}, `select `+t.Now()); err != nil {
		return nil, err
	}
	keys := t.Rejected.Keys()
	rows, err := s.m.Records.Reread(t, keys)
	if err != nil {
		return nil, err
	}
	for i, key := range keys {
		rec, why := &rows[i].Record, t.Rejected.Rows[key]
		x := &DeliveryState{
			Key: key, EventKey: rec.Key, Lane: rec.Lane, State: Failed, Live: true, BlocksKey: rec.Key != "" && !why.unblocked,
			Attempts: max(rec.Attempts, why.outcome.Attempts), Class: why.Class, Message: store.CutText(why.message()), LastFailure: now,
		}
		x.saveOutcome(why)
		x.saveResult(s.m, why)
		states = append(states, x)
	}
	if err := s.states.Delete(t, keys); err != nil { // Put would keep an earlier EventKey
		return nil, err
	}
	if err := s.states.Put(t, states); err != nil {
		return nil, err
	}
	return states, s.limitUncertain(t)
}

// limitUncertain fails a transaction whose uncertain rejections bring the isolated rows above maxUncertain.
func (s *Isolation) limitUncertain(t *Tx) error {
	if len(t.Rejected.uncertain) == 0 {
		return nil
	}
	isolated, err := ReadKeys(t, IsolatedRows+` limit ?`, s.m.Source, maxUncertain+1)
	if err != nil || len(isolated) <= maxUncertain {
		return err
	}
	return fmt.Errorf("table %s: too many rows are rejected to isolate them: %w", s.m.Name, t.Rejected.uncertain[0])
}

// Recheck ends the isolation of up to limit rows whose claim, completion or saved outcome the database
// now accepts. Other rows of ClassUpdateRejected wait for an operator: their attempts are not counted
// in the table, so restoring them could resend them without end.
func (s *Isolation) Recheck(ctx context.Context, db *DB, limit int, write OutcomeWriter) error {
	source := s.m.Source
	var n int
	err := db.Row(ctx, []any{&n}, `select count(*) from (`+IsolatedRows+` and (class <> ? or `+hasRefusedOutcome+`) limit 1) isolated`, source, ClassUpdateRejected)
	if err != nil || n == 0 {
		return err
	}
	var finished []mapping.SortKey
	_, err = db.WriteRows(ctx, func(t *Tx) error {
		// due_at is the time of the last check, so that every row gets its turn.
		query := IsolatedRows + ` and class = ? order by due_at, row_id limit ?` + t.SkipLocked()
		delivered, err := ReadKeys(t, query, source, ClassCompletionRejected, limit)
		if err != nil {
			return err
		}
		unclaimed, err := ReadKeys(t, query, source, ClassClaimRejected, limit)
		if err != nil {
			return err
		}
		if err := s.complete(t, delivered); err != nil {
			return err
		}
		if err := s.writeSaved(t, write); err != nil {
			return err
		}
		if err := s.probeClaim(t, unclaimed); err != nil {
			return err
		}
		if err := s.states.Update(t, t.Rejected.Keys(), `due_at = `+t.Now()); err != nil {
			return err
		}
		finished = t.Rejected.Others(delivered)
		return s.states.Delete(t, slices.Concat(finished, t.Rejected.Others(unclaimed)))
	})
	if err == nil && len(finished) > 0 {
		s.log.Info("isolated rows are now marked as completed; a task's result is omitted if the database still rejects it", "table", s.m.Name, "rows", s.m.Keys.Describe(finished))
	}
	return err
}

// ReplacedMark follows claimed_by in outbox_tasks if the application has replaced a running task.
const ReplacedMark = "+"

// completable returns the condition that an earlier success still applies to a row. A replacement
// becomes pending instead, when its claim expires.
func (s *Isolation) completable() string {
	if !s.m.NativeTasks {
		return s.m.Where.Unfinished
	}
	return s.m.Where.Unfinished + ` and coalesce(claimed_by, '') not like '%` + ReplacedMark + `'`
}

// ErrClaimSkipped is the cause of isolation for a row whose claim has neither failed nor taken effect.
var ErrClaimSkipped = errors.New("the update that claims the row had no effect, probably because of a trigger")

// probeClaim adds the rows that cannot be read or claimed to t.Rejected. It changes no row.
func (s *Isolation) probeClaim(t *Tx, keys []mapping.SortKey) error {
	keys = t.Rejected.Others(keys)
	current, err := s.m.Records.Reread(t, keys)
	if err != nil {
		return err
	}
	rows := make([]*Row, len(keys))
	for i, r := range current {
		rows[i] = &Row{Row: r}
	}
	if err := s.flags.Apply(t, rows...); err != nil {
		return err
	}
	for i, r := range rows {
		if r.Unreadable != nil {
			t.Rejected.Add(keys[i], r.Unreadable)
		}
	}
	if !s.m.MarksClaims() {
		return nil
	}
	if err := t.Control(`savepoint outrider_probe`); err != nil {
		return err
	}
	if err := s.rows.Update(t, t.Rejected.Others(keys), s.rows.Change().Claim(0), s.m.Where.Unfinished); err != nil {
		return err
	}
	skipped, err := s.m.Keys.Filter(t, t.Rejected.Others(keys), s.m.Where.Pending, ``)
	if err != nil {
		return err
	}
	for _, key := range skipped {
		t.Rejected.Add(key, ErrClaimSkipped)
	}
	return t.Control(`rollback to savepoint outrider_probe`)
}
