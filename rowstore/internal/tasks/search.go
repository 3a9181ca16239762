package tasks

import (
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// selection is the tasks that a search has locked.
type selection struct {
	keys    []mapping.SortKey
	claims  []*claim    // their content, or nil unless the search has read it
	expired bool        // keys is one task whose claim has expired
	stored  storedClaim // that claim, once findSelected has read it
	again   bool        // another search can find more at once
}

// prefetch reads the holds, together with what the search will probably need.
func (c *claimer) prefetch(t *claimTx, p store.TakeParams, limits *claimLimits, n int) error {
	if c.readsHolds {
		if err := c.o.Holds.Queue(t.Tx, &t.held); err != nil {
			return err
		}
	}
	if err := forbidSorting(t.Tx, c.o.Mapping); err != nil {
		return err
	}
	allowed, ok := c.allowedTypes(t, p)
	switch allowed = limits.restrict(allowed); {
	case !ok, !t.Pipelined(), !c.isolation.none.Load():
	case c.o.NativeTasks:
		c.fair.index.due(nil).prefetch(t, maxBatch)
		c.fair.prefetch(t, allowed, n)
	default:
		c.finder.prefetch(t, allowed, n)
	}
	return t.receive()
}

// allowedTypes is typeFilter without the types that are held.
func (c *claimer) allowedTypes(t *claimTx, p store.TakeParams) (allowed filter, ok bool) {
	p.Except = slices.AppendSeq(slices.Clip(p.Except), maps.Keys(t.held))
	allowed, ok = typeFilter(c.o.Spec, p)
	allowed.recoversCanceled, allowed.singly, allowed.noRecovery, allowed.exceptGroups = p.RecoversCanceled, p.Singly, p.NoRecovery, p.ExceptGroups
	return allowed, ok && (p.Type == "" || t.held[p.Type] == 0)
}

// findSelected is find, except that it ends an expired claim instead of returning it if the attempt
// must not be repeated. The row can then match as a pending one.
func (c *claimer) findSelected(t *claimTx, allowed filter, n int) (found selection, err error) {
	for ended := false; ; ended = true {
		if found, err = c.find(t, allowed, n); err != nil || !found.expired {
			found.again = found.again || ended && allowed.onlyRecovery // a slot has become free
			return found, err
		}
		unchanged, err := t.Expect(0, func() (err error) {
			found.stored, err = c.recovery.endObsolete(t.Tx, found.keys[0], !allowed.recoversCanceled)
			return err
		})
		switch {
		case len(t.Rejected.Rows) > 0:
			return selection{}, state.ErrRestart
		case err != nil, unchanged:
			return found, err
		}
		t.forget()
	}
}

// find is search without the isolated tasks, and without those whose outcome the worker has yet to record.
func (c *claimer) find(t *claimTx, allowed filter, n int) (found selection, err error) {
	if c.isolation.none.Load() && !t.Rejected.Searching {
		if found, err = c.search(t, allowed, n); err != nil || !found.expired {
			return found, err
		}
	}
	if allowed.isolated, err = c.isolation.list(t.Tx); err != nil {
		return selection{}, err
	}
	allowed.unrecorded = t.unrecordedKeys()
	t.forget() // a prefetched claim can be that of a success
	return c.search(t, allowed, n)
}

func (c *claimer) search(t *claimTx, allowed filter, n int) (found selection, err error) {
	if !c.takesTurns(allowed) {
		n = allowed.limit(allowed.onlyType, n)
	}
	if c.o.NativeTasks {
		return c.fair.next(t, allowed, n)
	}
	found.keys, found.expired, err = c.finder.next(t, allowed, n)
	return found, err
}

func (c *claimer) takesTurns(allowed filter) bool { return c.o.NativeTasks && allowed.onlyType == "" }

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
