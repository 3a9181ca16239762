package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claimer claims tasks.
type claimer struct {
	o         *state.Outbox
	finder    *finder
	rate      sharedRate
	isolation *isolation
	owners    ownership
	contents  contentGuard
	reuse     *history.Reuse
}

// Take implements store.Tasks.
func (c *claimer) Take(ctx context.Context, p store.TakeParams) (*store.Task, time.Duration, error) {
	allowed, ok := typeFilter(c.o.Spec, p)
	if !ok {
		return nil, 0, nil
	}
	if err := c.o.FindSilentFailures(ctx, recheckInterval, c.o.Type); err != nil {
		return nil, 0, fmt.Errorf("rowstore: evaluate the SQL that selects tasks: %w", err)
	}
	c.isolation.recheck(ctx)
	for {
		var task *store.Task
		var wait time.Duration
		var isolated bool
		err := c.o.Isolation.Write(ctx, c.o.DB, func(t *state.Tx) (err error) {
			if isolated = c.isolation.classifyRejected(t); !isolated {
				task, wait, err = c.claimNext(t, allowed, p.Rates)
			}
			return err
		})
		if err != nil {
			return nil, 0, fmt.Errorf("rowstore: claim a task: %w", mapping.ExplainLargeObject(err))
		}
		if !isolated {
			return task, wait, nil
		}
	}
}

// claimNext claims the next task, or returns how long the rates forbid that.
func (c *claimer) claimNext(t *state.Tx, allowed filter, rates []store.Rate) (task *store.Task, wait time.Duration, err error) {
	began := time.Now()
	start, err := c.rate.next(t, rates)
	if err != nil || start.wait() > 0 {
		return nil, start.wait(), err
	}
	key, expired, err := c.findSelected(t, allowed)
	if err != nil || key == "" {
		return nil, 0, err
	}
	if start, err = c.rate.reserve(t, rates); err != nil || start.wait() > 0 { // other workers can have reserved the slot
		return nil, start.wait(), err
	}
	claimed := &claim{}
	if err = c.read(t, key, &claimed.row); err == nil {
		if ok, err := c.stillAllowed(t, &claimed.row, allowed); !ok {
			return nil, 0, err
		}
		err = c.mark(t, claimed, expired)
	}
	if t.Rejected.Has(key) {
		return nil, 0, state.ErrRestart // also undoes the reservation
	}
	if err == nil {
		err = c.contents.afterClaim(t, claimed)
	}
	if err != nil {
		return nil, 0, err
	}
	return &store.Task{Record: &claimed.row.Record, Again: expired, Start: start.at, Until: began.Add(c.o.StuckAfter), Driver: claimed}, 0, nil
}

// findSelected is find, except that it releases an expired claim instead of returning it if the task
// has expired or does not match. The task can then match as a pending one.
func (c *claimer) findSelected(t *state.Tx, allowed filter) (key mapping.SortKey, expired bool, err error) {
	o := c.o
	for {
		if key, expired, err = c.find(t, allowed); err != nil || !expired || o.Where.Selected() == `` {
			return key, expired, err
		}
		change, before := o.Rows.Change().Status(store.Pending), t.Affected
		if !o.CountsClaims() {
			change.Set(o.Attempts, state.Increment(o.Mapping, o.Attempts, o.Quote(o.Attempts)))
		}
		switch err := o.Rows.Update(t, []mapping.SortKey{key}, change, mapping.Unless(o.Where.Selected())); {
		case t.Rejected.Has(key):
			return "", false, state.ErrRestart
		case err != nil, t.Affected == before:
			return key, true, err
		}
	}
}

// find is finder.next without the isolated tasks.
func (c *claimer) find(t *state.Tx, allowed filter) (key mapping.SortKey, expired bool, err error) {
	if c.isolation.none.Load() && !t.Rejected.Searching {
		if key, expired, err = c.finder.next(t, allowed); err != nil || !expired {
			return key, expired, err
		}
	}
	if allowed.isolated, err = c.isolation.list(t); err != nil {
		return "", false, err
	}
	return c.finder.next(t, allowed)
}

// read reads a task and applies its override.
func (c *claimer) read(t *state.Tx, key mapping.SortKey, row *state.Row) error {
	o, reader := c.o, c.o.NewSendReader()
	in, args := o.Keys.In([]mapping.SortKey{key})
	err := t.Rows(func(r *sql.Rows) error { return reader.Scan(r, row) },
		`select `+reader.Columns+` from `+o.ByID+o.Records.Join+` where `+in, append([]any{mapping.AnySize}, args...)...)
	if err == nil {
		err = o.Records.Evaluate(t, &row.Row)
	}
	if err == nil {
		within := func(f func(*state.Tx) error) error { return f(t) }
		err = c.reuse.Check(map[mapping.SortKey]*state.Row{key: row}, within, within)
	}
	if errors.Is(err, history.ErrRenumbered) {
		return c.read(t, key, row)
	}
	if err == nil && key <= reader.LastFlag() {
		err = o.Flags.Apply(t, row)
	}
	if err != nil || row.Unreadable == nil {
		return err
	}
	t.Rejected.Add(key, row.Unreadable)
	return row.Unreadable
}

// stillAllowed reports whether a task that was read can be claimed. It may have been selected only
// because SQL failed on it before the application corrected it.
func (c *claimer) stillAllowed(t *state.Tx, row *state.Row, allowed filter) (bool, error) {
	m := c.o.Mapping
	where, args := allowed.where(m)
	if row.Stale || !mapping.IsExpression(m.Type) || where == `` {
		return !row.Stale, nil
	}
	in, id := m.Keys.In([]mapping.SortKey{row.Key})
	keys, err := m.Keys.Select(t, m.ByID+` where `+in+where, append(id, args...)...)
	return len(keys) > 0, err
}

// mark writes a claim to its row. If the attempts column counts failures, an expired claim is one.
func (c *claimer) mark(t *state.Tx, claimed *claim, expired bool) error {
	o, rec := c.o, &claimed.row.Record
	if expired && !o.CountsClaims() {
		rec.Attempts++
	}
	stored := rec.Attempts
	if rec.Attempts++; o.CountsClaims() {
		stored = rec.Attempts
	}
	change := o.Rows.Change().Status(store.InHand).Now(o.ClaimedAt).Attempts(stored)
	if o.ClaimedBy != "" {
		claimed.fence = state.Owner(rand.Int64N(1e10)) // at most 20 characters
		change.Set(o.ClaimedBy, `?`, claimed.fence)
	}
	if err := o.Rows.Update(t, claimed.keys(), change, `1 = 1`); err != nil || o.ClaimedBy != "" {
		return err
	}
	return c.owners.readFence(t, claimed)
}
