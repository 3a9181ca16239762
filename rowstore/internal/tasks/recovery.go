package tasks

import (
	"cmp"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// recovery decides what follows a claim that has expired. Its methods need the row's lock.
type recovery struct {
	o        *state.Outbox
	owners   ownership
	attempts attemptLog
}

// endObsolete ends the claim, as its worker would have, if the task was replaced, if the mapping no longer
// selects it, or if it was canceled and discard is set. Otherwise it writes nothing.
func (r recovery) endObsolete(t *state.Tx, key mapping.SortKey, discard bool) (stored storedClaim, err error) {
	o, expired := r.o, &claim{}
	if expired.row.Key = key; o.NativeTasks {
		err := r.owners.queueStored(t, []*claim{expired}, ``, func(_ *claim, found storedClaim) { stored = found })
		if err = cmp.Or(err, t.Flush()); err != nil {
			return stored, err
		}
	}
	change, where := o.Rows.Change(), o.Where.Claimed
	switch {
	case stored.replaced:
		change = releaseReplacement(o)
	case stored.canceled && discard:
		err = r.addCrash(t, expired, stored, change.Finish(store.Discarded))
	case o.Where.Selected() == ``:
		return stored, nil
	default:
		if change, where = change.Status(store.Pending), mapping.Unless(o.Where.Selected()); !o.CountsClaims() {
			change.Set(o.Attempts, state.Increment(o.Mapping, o.Attempts, o.Quote(o.Attempts)))
		}
	}
	if err != nil {
		return stored, err
	}
	return stored, o.Rows.Update(t, expired.keys(), change, where)
}

// resume prepares the claim that succeeds an expired one.
func (r recovery) resume(t *state.Tx, c *claim, stored storedClaim) error {
	c.slot.until, _ = stored.interrupted()
	change := r.o.Rows.Change()
	if err := r.addCrash(t, c, stored, change); err != nil || change.Empty() {
		return err
	}
	return r.o.Rows.Update(t, c.keys(), change, `1 = 1`)
}

func (r recovery) addCrash(t *state.Tx, c *claim, stored storedClaim, change *state.Change) error {
	if _, interrupted := stored.interrupted(); interrupted {
		return nil
	}
	var crashed storedAttempt
	err := r.attempts.queue(t, []*claim{c}, func(_ *claim, found storedAttempt) { crashed = found })
	if err = cmp.Or(err, t.Flush()); err != nil {
		return err
	}
	return crashed.addCrash(change)
}
