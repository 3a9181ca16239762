package tasks

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claimRun is one call of Take. Its transaction has these steps:
//
//  1. Lock the rows of the outcomes and of the shared limits, and record the outcomes.
//  2. Search all types, and divide the claim among those that have tasks; see contenders.
//  3. Read the tasks, and drop those that the worker does not admit.
//  4. For one type after another, give the tasks their starts and charge the limits.
//  5. Mark the rows as claimed.
//
// No step waits for a lock, so a frozen worker delays no other. A type whose limit another claim has locked is left out. If
// the database rejects a row, the transaction isolates that row instead of claiming anything, and the run begins again.
type claimRun struct {
	*claimer
	p     store.TakeParams
	began time.Time

	claimResult // of the latest transaction
}

// claimResult is the state of one transaction of a claimRun.
type claimResult struct {
	t        *claimTx
	types    []*typeClaim // one for each of store.TakeParams.Types
	paced    []pacedStart // see workerPace
	isolated bool         // it has isolated a row instead
}

func (r *claimRun) run(ctx context.Context) error {
	for {
		outcomes := exchange{recorder: r.recorder, outcomes: r.p.Outcomes}
		err := r.isolation.write(ctx, func(tx *state.Tx) error { return r.transact(tx, &outcomes) })
		outcomes.ended(ctx, err)
		if missing, ok := errors.AsType[missingRatesError](err); ok {
			if err = r.o.DB.Read(ctx, missing.create); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		for _, apply := range r.t.committed {
			apply()
		}
		if !r.isolated {
			return r.dropSkipped(ctx)
		}
	}
}

func (r *claimRun) transact(tx *state.Tx, outcomes *exchange) error {
	t := newClaimTx(tx, r.o)
	t.unrecorded = r.p.Unrecorded
	r.claimResult = claimResult{t: t}
	turns := make(contenders, len(r.p.Types))
	for i, p := range r.p.Types {
		r.types = append(r.types, r.newTypeClaim(p))
		turns[i] = &r.types[i].contender
	}
	if err := outcomes.lock(tx); err != nil {
		return err
	}
	if err := r.prefetch(turns); err != nil {
		return err
	}
	unrecorded, err := outcomes.write(t)
	r.isolated = r.isolation.classifyRejected(tx)
	if r.isolated || err != nil || unrecorded >= r.p.Size {
		return err
	}
	for _, c := range turns {
		c.size -= unrecorded
		c.room -= unrecorded
	}
	err = r.claimNext(turns, min(r.p.Size-unrecorded, maxBatch))
	if len(t.Rejected.Rows) > 0 {
		return state.ErrRestart
	}
	if err != nil {
		return err
	}
	return r.contents.afterClaim(tx, r.claims())
}

// prefetch takes the first round trip. It reads the holds, together with what the searches will probably need.
func (r *claimRun) prefetch(turns contenders) error {
	t := r.t
	if err := forbidSorting(t.Tx, r.o.Mapping); err != nil {
		return err
	}
	if r.readsHolds {
		if err := r.o.Holds.Queue(t.Tx, &t.held); err != nil {
			return err
		}
	}
	if r.o.NativeTasks && r.isolation.none.Load() {
		r.fair.index.due(nil).prefetch(t, maxBatch)
	}
	turns.guess(min(r.p.Size, maxBatch))
	for _, c := range r.types {
		if c.share > 0 {
			c.prefetch()
		}
	}
	return t.receive()
}

// claimNext claims up to n tasks: as many as the limits allow, the searches find, and the worker admits.
func (r *claimRun) claimNext(turns contenders, n int) error {
	if err := r.prepareSearch(r.t); err != nil {
		return err
	}
	order, err := turns.lock(r.t, n)
	if err != nil {
		return err
	}
	candidates, err := r.readSelected()
	if err != nil {
		return err
	}
	r.admit(order, candidates)
	if err := r.reserve(); err != nil {
		return err
	}
	if err := missingRates(r.t); err != nil {
		return err
	}
	if err := writeRates(r.t); err != nil {
		return err
	}
	return r.write()
}

// readSelected returns the tasks of each type's share. Those that their searches have already read need no query for each type.
func (r *claimRun) readSelected() ([][]*claim, error) {
	var all selection
	for _, c := range r.types {
		c.divided()
		if c.selected.claims != nil {
			all.keys = append(all.keys, c.selected.keys...)
			all.claims = append(all.claims, c.selected.claims...)
		}
	}
	claims, err := r.read(r.t, all)
	byKey := make(map[mapping.SortKey]*claim, len(claims))
	for _, claimed := range claims {
		byKey[claimed.row.Key] = claimed
	}
	ofType := make([][]*claim, len(r.types))
	for i, c := range r.types {
		if err != nil {
			break
		}
		if c.selected.claims == nil {
			ofType[i], err = r.readAllowed(r.t, c.selected, c.allowed)
			continue
		}
		for _, key := range c.selected.keys {
			if claimed := byKey[key]; claimed != nil {
				ofType[i] = append(ofType[i], claimed)
			}
		}
	}
	return ofType, err
}

// admit numbers the attempts in the order of the turns. It keeps the tasks of a type until the worker refuses one.
func (r *claimRun) admit(order []int, candidates [][]*claim) {
	admitted := 0
	for _, i := range order {
		if len(candidates[i]) == 0 {
			continue
		}
		c, next := r.types[i], candidates[i][0]
		candidates[i] = candidates[i][1:]
		c.countAttempt(next)
		if c.Admit != nil && !c.Admit(admitted, c.task(next)) {
			candidates[i] = nil
			continue
		}
		c.claims = append(c.claims, next)
		admitted++
	}
}

// reserve applies the limits to the admitted tasks. A recovery goes first, because it inherits a slot.
func (r *claimRun) reserve() error {
	for _, recovery := range []bool{true, false} {
		for _, c := range r.types {
			if len(c.claims) == 0 || c.selected.expired != recovery {
				continue
			}
			if err := c.reserve(); errors.Is(err, errContended) {
				c.omit(err)
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// claims returns those of all types.
func (r *claimRun) claims() (all []*claim) {
	for _, c := range r.types {
		all = append(all, c.claims...)
	}
	return all
}

// claimedValues are those that differ between the rows of a claim. Rows with equal values share a statement.
type claimedValues struct {
	attempts, maxAttempts int
	canceled              bool
}

// write marks the rows as claimed.
func (r *claimRun) write() error {
	o, tx, all := r.o, r.t.Tx, r.claims()
	if len(all) == 0 {
		return nil
	}
	if err := readFailedTasks(tx, o, all); err != nil {
		return err
	}
	var owner any = state.Owner(rand.Int64N(1e10)) //nolint:gosec // a fence needs no secrecy; it has at most 20 characters
	rows := map[claimedValues][]mapping.SortKey{}
	for _, c := range r.types {
		if c.selected.expired && len(c.claims) > 0 {
			if err := r.recovery.resume(tx, c.claims[0], c.selected.stored); err != nil {
				return err
			}
		}
		r.fair.claimed(c.claims, c.Type == "")
		for _, claimed := range c.claims {
			claimed.fence = owner
			values := claimedValues{claimed.attemptsAtClaim, c.MaxAttempts, c.selected.stored.canceled}
			rows[values] = append(rows[values], claimed.row.Key)
		}
	}
	for values, keys := range rows {
		change := o.Rows.Change().Status(store.InHand).Now(o.ClaimedAt).Attempts(values.attempts).Set(o.ClaimedBy, `?`, owner)
		if !values.canceled {
			r.attempts.addStart(change, values.maxAttempts)
		}
		if err := o.Rows.Update(tx, keys, change, `1 = 1`); err != nil {
			return err
		}
	}
	if o.ClaimedBy != "" {
		return queueInCanceledBatch(tx, o, all, func(c *claim) { c.batchCanceled = true })
	}
	return r.owners.queueFences(tx, all)
}

// dropSkipped removes and isolates the tasks whose claims a trigger has skipped. Each claim would otherwise return them.
func (r *claimRun) dropSkipped(ctx context.Context) error {
	skipped := slices.DeleteFunc(r.claims(), func(c *claim) bool { return !r.contents.claimSkipped(c) })
	if len(skipped) == 0 {
		return nil
	}
	for _, c := range r.types {
		if len(c.claims) == 0 {
			continue
		}
		c.claims = slices.DeleteFunc(c.claims, r.contents.claimSkipped)
		if len(c.claims) == 0 {
			c.wait = searchAgain
		}
	}
	err := r.isolation.isolateSkipped(ctx, keysOf(skipped))
	if len(r.claims()) > 0 {
		return nil // the other tasks are claimed, and the next claim meets the skipped rows again
	}
	return err
}
