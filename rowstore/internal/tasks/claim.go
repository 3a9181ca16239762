package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/watch"
	"github.com/outrider-dev/outrider/store"
)

// claimer claims tasks.
type claimer struct {
	o          *state.Outbox
	finder     *finder
	fair       *fairFinder
	types      *typeTurns
	recovery   recovery
	recorder   *recorder
	attempts   attemptLog
	rate       sharedRate
	isolation  *isolation
	owners     ownership
	contents   contentGuard
	reuse      *history.Reuse
	watcher    *watch.Watcher
	readsHolds bool
	contention contention
}

// selection is the tasks that a search has locked.
type selection struct {
	keys    []mapping.SortKey
	expired bool        // keys is one task whose claim has expired
	stored  storedClaim // that claim, once findSelected has read it
	again   bool        // another search can find more at once
}

// Take implements store.Tasks. Under a rate, tasks start at different times, so it claims one.
func (c *claimer) Take(ctx context.Context, p store.TakeParams) (*store.Task, time.Duration, error) {
	if p.Batch == nil {
		p.Batch = &store.TaskBatch{}
	}
	batch := p.Batch
	if len(batch.Claimed) == 0 {
		n := min(max(batch.Size, 1), maxBatch)
		if len(p.Rates) > 0 {
			n = 1
		}
		claimed, wait, err := c.claim(ctx, p, n)
		if errors.Is(err, errContended) {
			wait, err = c.contention.delay(p.Type), nil
		} else {
			c.contention.end(p.Type)
		}
		if c.watcher.Claimed(0, len(claimed) == n); len(claimed) == 0 {
			return nil, wait, err
		}
		batch.Claimed = claimed
	}
	next := batch.Claimed[0]
	batch.Claimed[0], batch.Claimed = nil, batch.Claimed[1:]
	return next, 0, nil
}

// claim claims up to n tasks in one transaction, or returns how long the rates forbid that.
func (c *claimer) claim(ctx context.Context, p store.TakeParams, n int) ([]*store.Task, time.Duration, error) {
	if err := c.o.FindSilentFailures(ctx, recheckInterval, c.o.Type); err != nil {
		return nil, 0, fmt.Errorf("rowstore: evaluate the SQL that selects tasks: %w", err)
	}
	if p.GroupLimit > 0 && !c.o.Steering.Detected() { // the limit must apply to the first task after the migration
		c.o.Steering.Forget()
	}
	if _, err := c.o.Steering.Present(ctx); err != nil {
		return nil, 0, fmt.Errorf("rowstore: claim a task: %w", err)
	}
	c.isolation.recheck(ctx)
	for {
		var tasks []*store.Task
		var wait time.Duration
		var isolated, contended bool
		successes := exchange{recorder: c.recorder, successes: p.Batch.Successes}
		err := c.o.Isolation.Write(ctx, c.o.DB, func(t *state.Tx) error {
			tasks, wait, contended = nil, 0, false
			left, err := successes.write(t)
			free := min(n, max(p.Batch.Size, 1)-left)
			if isolated = c.isolation.classifyRejected(t); isolated || err != nil || free <= 0 {
				return err
			}
			tasks, wait, err = c.claimNext(t, p, free)
			if contended = errors.Is(err, errContended); contended {
				return nil // the search may have promoted tasks of other types
			}
			return err
		})
		successes.ended(ctx, err)
		if missing, ok := errors.AsType[missingRateError](err); ok {
			if err = c.o.DB.Read(ctx, missing.create); err == nil {
				continue
			}
		}
		if err != nil {
			c.o.Steering.Forget()
			return nil, 0, fmt.Errorf("rowstore: claim a task: %w", mapping.ExplainLargeObject(err))
		}
		if contended {
			return nil, 0, errContended
		}
		if !isolated {
			return tasks, wait, nil
		}
	}
}

func (c *claimer) claimNext(t *state.Tx, p store.TakeParams, n int) (tasks []*store.Task, wait time.Duration, err error) {
	began := time.Now()
	allowed, ok, err := c.allowedTypes(t, p)
	if !ok || err != nil {
		return nil, 0, err
	}
	start, err := c.rate.next(t, p.Rates)
	if err != nil || start.wait() > 0 {
		return nil, start.wait(), err
	}
	found, err := c.findSelected(t, allowed, n)
	if found.again {
		wait = time.Millisecond
	}
	if err != nil || len(found.keys) == 0 {
		return nil, wait, err
	}
	if err := c.yield(t, p.YieldTo); err != nil {
		return nil, 0, err
	}
	if start, err = c.rate.reserve(t, p.Rates); err != nil || start.wait() > 0 { // other workers can have reserved the slot
		return nil, start.wait(), err
	}
	claims, err := c.read(t, found.keys)
	if err == nil {
		claims, err = c.stillAllowed(t, claims, allowed)
	}
	if err == nil && found.expired && len(claims) > 0 {
		err = c.recovery.resume(t, claims[0], found.stored)
	}
	if err == nil && len(claims) > 0 {
		err = c.mark(t, claims, found, p.MaxAttempts)
	}
	if len(t.Rejected.Rows) > 0 {
		return nil, 0, state.ErrRestart // also undoes the reservation
	}
	if err == nil {
		err = c.contents.afterClaim(t, claims)
	}
	for _, claimed := range claims {
		claimed.slot.limited = p.GroupLimit > 0 && state.GroupOf(claimed.group) != ""
		tasks = append(tasks, &store.Task{Record: &claimed.row.Record, Group: claimed.group, Again: found.expired, Canceled: found.stored.canceled,
			Start: start.at, Until: began.Add(c.o.StuckAfter), Driver: claimed})
	}
	return tasks, wait, err
}

// allowedTypes is typeFilter without the types that are held.
func (c *claimer) allowedTypes(t *state.Tx, p store.TakeParams) (allowed filter, ok bool, err error) {
	var held map[string]time.Duration
	if c.readsHolds {
		held, err = c.o.Holds.Read(t)
	}
	p.Except = slices.AppendSeq(slices.Clip(p.Except), maps.Keys(held))
	allowed, ok = typeFilter(c.o.Spec, p)
	if allowed.recoversCanceled = p.RecoversCanceled; p.Batch != nil {
		allowed.singly = p.Batch.Singly
	}
	return allowed, ok && (p.Type == "" || held[p.Type] == 0), err
}

// findSelected is find, except that it ends an expired claim instead of returning it if the attempt
// must not be repeated. The row can then match as a pending one.
func (c *claimer) findSelected(t *state.Tx, allowed filter, n int) (found selection, err error) {
	for {
		if found, err = c.find(t, allowed, n); err != nil || !found.expired {
			return found, err
		}
		before := t.Affected
		switch found.stored, err = c.recovery.endObsolete(t, found.keys[0], !allowed.recoversCanceled); {
		case len(t.Rejected.Rows) > 0:
			return selection{}, state.ErrRestart
		case err != nil, t.Affected == before:
			return found, err
		}
	}
}

// find is search without the isolated tasks.
func (c *claimer) find(t *state.Tx, allowed filter, n int) (found selection, err error) {
	if c.isolation.none.Load() && !t.Rejected.Searching {
		if found, err = c.search(t, allowed, n); err != nil || !found.expired {
			return found, err
		}
	}
	if allowed.isolated, err = c.isolation.list(t); err != nil {
		return selection{}, err
	}
	return c.search(t, allowed, n)
}

func (c *claimer) search(t *state.Tx, allowed filter, n int) (selection, error) {
	o := c.o
	ordered := func(allowed filter, n int) (found selection, err error) {
		found.keys, found.expired, err = c.finder.next(t, allowed, n)
		return found, err
	}
	takesTurns := o.NativeTasks && allowed.onlyType == ""
	if !takesTurns {
		n = allowed.limit(allowed.onlyType, n)
	}
	switch {
	case o.Steering.Detected():
		return c.fair.next(t, allowed, n)
	case !takesTurns:
		return ordered(allowed, n)
	}
	where, args := allowed.where(o.Mapping)
	if expired, err := c.finder.lockExpired(t, where, args); err != nil || len(expired.keys) > 0 {
		return selection{keys: expired.keys, expired: true}, err
	}
	return c.types.lock(t, o.ByStatus+` where `+o.Where.Pending, allowed, n, ordered)
}

// read reads tasks in the order of keys, and applies their overrides. It rejects those that are unreadable.
func (c *claimer) read(t *state.Tx, keys []mapping.SortKey) (claims []*claim, err error) {
	o, reader := c.o, c.o.NewSendReader()
	found, rows := make(map[mapping.SortKey]*claim, len(keys)), make(map[mapping.SortKey]*state.Row, len(keys))
	var group string
	if o.Steering.Detected() {
		reader.Also(`, group_key`, &group)
	}
	in, args := o.Keys.In(keys)
	err = t.Rows(func(r *sql.Rows) error {
		next := &claim{}
		err := reader.Scan(r, &next.row)
		next.group = group
		found[next.row.Key], rows[next.row.Key] = next, &next.row
		return err
	}, `select `+reader.Columns+` from `+o.ByID+o.Records.Join+` where `+in, append([]any{mapping.AnySize}, args...)...)
	if err == nil {
		err = o.Evaluate(t, rows)
	}
	if err == nil {
		within := func(f func(*state.Tx) error) error { return f(t) }
		err = c.reuse.Check(rows, within, within)
	}
	if errors.Is(err, history.ErrRenumbered) {
		return c.read(t, keys)
	}
	var flagged []*state.Row
	for _, key := range keys {
		if row := rows[key]; row != nil {
			if claims = append(claims, found[key]); key <= reader.LastFlag() {
				flagged = append(flagged, row)
			}
		}
	}
	if err == nil && len(flagged) > 0 {
		err = o.Flags.Apply(t, flagged...)
	}
	if err != nil {
		return nil, err
	}
	for _, claimed := range claims {
		if claimed.row.Unreadable != nil {
			t.Rejected.Add(claimed.row.Key, claimed.row.Unreadable)
			err = claimed.row.Unreadable
		}
	}
	return claims, err
}

// stillAllowed returns those of some tasks that can be claimed. One may have been selected only
// because SQL failed on it before the application corrected it.
func (c *claimer) stillAllowed(t *state.Tx, claims []*claim, allowed filter) ([]*claim, error) {
	m := c.o.Mapping
	where, args := allowed.where(m)
	if len(claims) == 0 || !mapping.IsExpression(m.Type) || where == `` {
		return claims, nil
	}
	in, ids := m.Keys.In(keysOf(claims))
	keys, err := m.Keys.Select(t, m.ByID+` where `+in+where, append(ids, args...)...)
	return slices.DeleteFunc(claims, func(c *claim) bool { return !slices.Contains(keys, c.row.Key) }), err
}

// mark writes claims to their rows. If the attempts column counts failures, an expired claim is one.
func (c *claimer) mark(t *state.Tx, claims []*claim, found selection, maxAttempts int) error {
	o, byAttempts := c.o, map[int][]mapping.SortKey{}
	var owner any = state.Owner(rand.Int64N(1e10)) // at most 20 characters
	for _, claimed := range claims {
		rec := &claimed.row.Record
		if found.expired && !o.CountsClaims() {
			rec.Attempts++
		}
		stored := rec.Attempts
		if rec.Attempts++; o.CountsClaims() {
			stored = rec.Attempts
		}
		claimed.fence, byAttempts[stored] = owner, append(byAttempts[stored], claimed.row.Key)
	}
	for attempts, keys := range byAttempts {
		change := o.Rows.Change().Status(store.InHand).Now(o.ClaimedAt).Attempts(attempts).Set(o.ClaimedBy, `?`, owner)
		if !found.stored.canceled {
			c.attempts.addStart(change, maxAttempts)
		}
		if err := o.Rows.Update(t, keys, change, `1 = 1`); err != nil {
			return err
		}
	}
	if o.ClaimedBy != "" {
		return nil
	}
	return c.owners.readFences(t, claims)
}
