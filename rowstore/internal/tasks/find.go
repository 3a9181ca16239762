package tasks

import (
	"database/sql"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// finder selects and locks the tasks that are claimed next.
type finder struct {
	m          *mapping.Mapping
	dueColumn  string        // when a pending task is due, or when it was last attempted
	dueAfter   time.Duration // from the time in dueColumn until the task is due
	claimOrder string        // ORDER BY terms for Spec.ClaimOrder, each followed by a comma
	available  string        // the end of a condition that Spec.AvailableAt has passed, or empty
}

func newFinder(m *mapping.Mapping, retryDelay time.Duration) *finder {
	f := &finder{m: m, dueColumn: m.NextAttempt, claimOrder: claimOrderTerms(m)}
	if m.NextAttempt == "" {
		f.dueColumn, f.dueAfter = m.ClaimedAt, retryDelay
	}
	if m.AvailableAt != "" {
		f.available = ` and (` + m.Qualified(m.AvailableAt) + ` is null or ` + m.Times.Compare(m.AvailableAt, `<=`, `0`) + `)`
	}
	return f
}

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

// next locks up to n pending tasks that are due, in order. If the next task is still claimed by a worker
// that has crashed or stopped renewing it, next returns only that one, with expired set.
//
// A task is due if it was never attempted, its retry delay has passed, or its claim has expired.
// Each case is a range of an index on the status, optionally the type, and dueColumn. A single
// condition would sort all rows.
func (f *finder) next(t *state.Tx, allowed filter, n int) (keys []mapping.SortKey, expired bool, err error) {
	m := f.m
	where, args := allowed.where(m)
	where += m.Where.Aged + f.available
	if f.claimOrder != "" {
		return f.nextInClaimOrder(t, where, args, n)
	}
	due := m.Qualified(f.dueColumn)
	order := due + `, ` // PostgreSQL needs this term to avoid a sort, whereas MySQL would sort because of it
	if m.Kind() == outrider.MySQL {
		order = ``
	}
	pending, err := f.lockPending(t, order, where+` and `+due+` is null`, args, n)
	if err != nil || len(pending.keys) > 0 {
		return pending.keys, false, err
	}
	pending, err = f.lockPending(t, m.Times.SortBy(f.dueColumn)+`, `, where+` and `+m.Times.Compare(f.dueColumn, `<=`, `?`), withAge(args, f.dueAfter), n)
	if err != nil {
		return nil, false, err
	}
	abandoned, err := f.lockExpired(t, where, args)
	if err != nil || len(abandoned.keys) == 0 {
		return pending.keys, false, err
	}
	if earlier, _ := slices.BinarySearch(pending.times, abandoned.times[0]+1); earlier > 0 {
		return pending.keys[:earlier], false, nil
	}
	return abandoned.keys, true, nil
}

// nextInClaimOrder is next for a mapping with a ClaimOrder.
func (f *finder) nextInClaimOrder(t *state.Tx, where string, args []any, n int) (keys []mapping.SortKey, expired bool, err error) {
	m := f.m
	due := where + ` and (` + m.Qualified(f.dueColumn) + ` is null or ` + m.Times.Compare(f.dueColumn, `<=`, `?`) + `)`
	for _, status := range m.Where.PendingRanges() {
		found, err := f.lockSorted(t, status+due, withAge(args, f.dueAfter), n)
		if err != nil {
			return nil, false, err
		}
		keys = append(keys, found...)
	}
	abandoned, err := f.lockSorted(t, f.expiredClaims(where), withAge(args, m.StuckAfter), 1)
	if keys = append(keys, abandoned...); err != nil || len(keys) < 2 {
		return keys, len(abandoned) > 0, err
	}
	in, list := m.Keys.In(keys)
	sorted, err := f.lock(t, m.ClaimedAt, f.claimOrder, in, list, n)
	if i := slices.IndexFunc(sorted.keys, func(key mapping.SortKey) bool { return slices.Contains(abandoned, key) }); i >= 0 {
		return sorted.keys[:max(i, 1)], i == 0, err
	}
	return sorted.keys, false, err
}

// lockExpired locks the task whose claim expired first.
func (f *finder) lockExpired(t *state.Tx, where string, args []any) (lockedRows, error) {
	m := f.m
	return f.lock(t, m.ClaimedAt, m.Times.SortBy(m.ClaimedAt)+`, `, f.expiredClaims(where), withAge(args, m.StuckAfter), 1)
}

// expiredClaims returns the condition for expired claims. Its last placeholder is for withAge.
func (f *finder) expiredClaims(where string) string {
	return f.m.Where.Claimed + f.m.Where.Owned + where + ` and ` + f.m.Times.Compare(f.m.ClaimedAt, `<=`, `?`)
}

// withAge returns a copy of args with the argument of Times.Compare for times at least age ago.
func withAge(args []any, age time.Duration) []any {
	return append(slices.Clip(args), -storekit.CeilMicros(age))
}

// lockedRows has rows in order, with their times in one column.
type lockedRows struct {
	keys  []mapping.SortKey
	times []int64
}

// lockPending is lock for the pending tasks that satisfy further conditions, and for dueColumn.
func (f *finder) lockPending(t *state.Tx, order, where string, args []any, n int) (found lockedRows, err error) {
	var keys []mapping.SortKey
	for _, status := range f.m.Where.PendingRanges() {
		if found, err = f.lock(t, f.dueColumn, order, status+where, args, n); err != nil {
			return found, err
		}
		keys = append(keys, found.keys...)
	}
	if len(keys) == len(found.keys) {
		return found, nil
	}
	in, list := f.m.Keys.In(keys)
	return f.lock(t, f.dueColumn, order, in, list, n)
}

// lockSorted locks the first n unlocked rows in the claim order. It sorts without locks and then locks
// only as many as it needs, because MySQL locks all rows that it sorts, and other workers would find none.
func (f *finder) lockSorted(t *state.Tx, where string, args []any, n int) (locked []mapping.SortKey, _ error) {
	m := f.m
	for limit := n + 15; ; limit *= 4 {
		keys, err := m.Keys.Select(t, m.ByStatus+` where `+where+` order by `+f.claimOrder+m.Keys.OrderBy()+` limit ?`, append(slices.Clip(args), limit)...)
		if err != nil {
			return nil, err
		}
		for rest := keys; len(rest) > 0 && len(locked) < n; {
			size := min(len(rest), n-len(locked))
			in, list := m.Keys.In(rest[:size])
			found, err := f.lock(t, f.dueColumn, ``, m.Narrow(in, where), slices.Concat(list, args), size)
			if err != nil {
				return nil, err
			}
			locked, rest = append(locked, found.keys...), rest[size:]
		}
		if len(locked) > 0 || len(keys) < limit || limit > mapping.MaxBatch {
			return locked, nil
		}
	}
}

// lock locks the first n unlocked rows that satisfy a condition. order is empty or ends with a comma.
func (f *finder) lock(t *state.Tx, column, order, where string, args []any, n int) (found lockedRows, err error) {
	m, scanner := f.m, f.m.Keys.Scanner()
	var micros sql.NullInt64
	dest := scanner.Dest(&micros)
	err = t.Rows(func(r *sql.Rows) error {
		err := r.Scan(dest...)
		found.keys, found.times = append(found.keys, scanner.Key()), append(found.times, micros.Int64)
		return err
	}, `select `+m.Keys.Columns()+`, `+m.Times.Micros(column)+` from `+m.ByStatus+` where `+where+`
		order by `+order+m.Keys.OrderBy()+` limit ?`+m.SkipLocked(), append(slices.Clip(args), n)...)
	return found, err
}
