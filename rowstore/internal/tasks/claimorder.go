package tasks

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// spareCandidates is how many more rows lockSorted first reads than it needs, because some can be locked.
const spareCandidates = 15

func claimOrderTerms(m *mapping.Mapping) (terms string) {
	for _, term := range m.ClaimOrder {
		name, desc, nulls := mapping.ParseClaimTerm(term)
		column, direction := m.Qualified(name), ``
		if desc {
			direction = ` desc`
		}
		switch { // MySQL has no NULLS clause, and sorts NULL before all values
		case nulls == "":
		case m.Kind() != outrider.MySQL:
			direction += ` nulls ` + nulls
		case nulls == "last" && !desc:
			terms += column + ` is null, `
		case nulls == "first" && desc:
			terms += column + ` is null desc, `
		}
		for _, expression := range m.Times.SortTerms(m.Columns[name], column) {
			terms += expression + direction + `, `
		}
	}
	return terms
}

func (f *finder) byClaimOrder() rangeOrder {
	column, descending, nulls := mapping.ParseClaimTerm(f.m.ClaimOrder[0])
	if nulls != "" { // the index on the status may not have that order
		return rangeOrder{f.m.Where, f.claimOrder}
	}
	return f.orderBy(column, descending, f.claimOrder)
}

// nextInClaimOrder is next for a mapping with a ClaimOrder.
func (f *finder) nextInClaimOrder(t *claimTx, allowed filter, n int) (keys []mapping.SortKey, expired bool, err error) {
	for _, r := range f.due(allowed) {
		found, err := f.lockSorted(t, r, n)
		if err != nil {
			return nil, false, err
		}
		keys = append(keys, found...)
	}
	abandoned, err := f.lockSorted(t, f.expiredInOrder(allowed, f.byClaimOrder()), 1)
	if keys = append(keys, abandoned...); err != nil || len(keys) < 2 {
		return keys, len(abandoned) > 0, err
	}
	keys, err = f.sortLocked(t, keys, f.claimOrder, n)
	if i := slices.IndexFunc(keys, func(key mapping.SortKey) bool { return slices.Contains(abandoned, key) }); i >= 0 {
		return keys[:max(i, 1)], i == 0, err
	}
	return keys, false, err
}

// sorting reads the first rows of a range in the claim order, without locks.
func (f *finder) sorting(r indexRange) lookup[mapping.SortKey] {
	return keyLookup(f.m, f.inOrder(r)+` limit ?`, r.args)
}

// lockSorted locks the first n unlocked rows in the claim order. It sorts without locks and then locks
// only as many as it needs, because MySQL locks all rows that it sorts, and other workers would find none.
func (f *finder) lockSorted(t *claimTx, r indexRange, n int) (locked []mapping.SortKey, _ error) {
	for limit := n + spareCandidates; ; limit *= 4 {
		keys, err := f.sorting(r).first(t, limit)
		if err != nil {
			return nil, err
		}
		for rest := keys; len(rest) > 0 && len(locked) < n; {
			size := min(len(rest), n-len(locked))
			in, ids := f.m.Keys.In(rest[:size])
			found, err := f.locking(indexRange{f.m.Narrow(in, r.where), slices.Concat(ids, r.args), ``, true}).first(t, size)
			if err != nil {
				return nil, err
			}
			locked, rest = append(locked, found...), rest[size:]
		}
		if len(locked) > 0 || len(keys) < limit || limit > mapping.MaxBatch {
			return locked, nil
		}
	}
}
