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

// prefetchSearch queues what the search of a type will probably need.
func (c *claimer) prefetchSearch(t *claimTx, allowed filter, n int) {
	switch {
	case !t.Pipelined(), !c.isolation.none.Load():
	case t.rounds == 0 && c.promotes.Load(): // a promotion would discard the results
	case c.o.NativeTasks:
		c.fair.prefetch(t, allowed, n)
	default:
		c.finder.prefetch(t, allowed, n)
	}
}

// prepareSearch does what the searches of all types need: it lists the isolated tasks, and makes the due ones ready.
func (c *claimer) prepareSearch(t *claimTx) (err error) {
	if !c.isolation.none.Load() || t.Rejected.Searching {
		err = c.listIsolated(t)
	}
	if err == nil && c.o.NativeTasks {
		t.promoted, err = c.fair.index.promote(t, t.isolated)
		c.promotes.Store(t.promoted > 0)
	}
	return err
}

// listIsolated reads the isolated tasks, once in a transaction.
func (c *claimer) listIsolated(t *claimTx) (err error) {
	if t.isolatedKnown {
		return nil
	}
	t.isolatedKnown = true
	t.isolated, err = c.isolation.list(t.Tx)
	return err
}

// allowedTypes returns the filter for one type of a claim. ok is false if the type is held, or the table cannot have it.
func (c *claimer) allowedTypes(t *claimTx, p store.TakeParams, one store.TypeParams) (allowed filter, ok bool) {
	except := p.Except
	if len(t.held) > 0 {
		except = slices.AppendSeq(slices.Clip(except), maps.Keys(t.held))
	}
	allowed, ok = typeFilter(c.o.Spec, one, except)
	allowed.recoversCanceled, allowed.singly, allowed.noRecovery, allowed.exceptGroups = p.RecoversCanceled, p.Singly, p.NoRecovery, p.ExceptGroups
	allowed.isolated = t.isolated
	return allowed, ok && (one.Type == "" || t.held[one.Type] == 0)
}

// findSelected is find, except that it ends an expired claim instead of returning it if the attempt
// must not be repeated. The row can then match as a pending one.
func (c *claimer) findSelected(t *claimTx, allowed filter, n int) (found selection, err error) {
	for {
		if found, err = c.find(t, allowed, n); err != nil || !found.expired {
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
		t.freedSlot = true
		t.forget()
		if err := c.prepareSearch(t); err != nil { // the row may need to be promoted
			return selection{}, err
		}
	}
}

// find is search without the isolated tasks, and without those whose outcome the worker has yet to record.
// It excludes them only if it must, because that changes the text of the queries.
func (c *claimer) find(t *claimTx, allowed filter, n int) (found selection, err error) {
	allowed.isolated = t.isolated
	if found, err = c.search(t, allowed, n); err != nil || !found.expired {
		return found, err
	}
	if err = c.listIsolated(t); err != nil {
		return selection{}, err
	}
	allowed.isolated = t.isolated
	allowed.unrecorded = t.unrecordedKeys()
	t.forget() // a prefetched claim can be that of a recorded outcome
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

// readAllowed reads the selected tasks, and returns those that can be claimed. One may have been selected only
// because SQL failed on it before the application corrected it.
func (c *claimer) readAllowed(t *claimTx, found selection, allowed filter) ([]*claim, error) {
	claims, err := c.read(t, found)
	if err != nil {
		return nil, err
	}
	allowed.isolated = nil
	m := c.o.Mapping
	where, args := allowed.where(m)
	if len(claims) == 0 || !mapping.IsExpression(m.Type) || where == `` {
		return claims, nil
	}
	in, ids := m.Keys.In(keysOf(claims))
	keys, err := m.Keys.Select(t.Tx, m.ByID+` where `+in+where, append(ids, args...)...)
	return slices.DeleteFunc(claims, func(c *claim) bool { return !slices.Contains(keys, c.row.Key) }), err
}
