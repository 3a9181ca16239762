package tasks

import (
	"cmp"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// finder selects and locks the task that is claimed next.
type finder struct {
	m          *mapping.Mapping
	dueColumn  string        // when a pending task is due, or when it was last attempted
	dueAfter   time.Duration // from the time in dueColumn until the task is due
	claimOrder string        // ORDER BY terms for Spec.ClaimOrder, each followed by a comma
}

func newFinder(m *mapping.Mapping, retryDelay time.Duration) *finder {
	f := &finder{m: m, dueColumn: m.NextAttempt, claimOrder: claimOrderTerms(m)}
	if m.NextAttempt == "" {
		f.dueColumn, f.dueAfter = m.ClaimedAt, retryDelay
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

// next locks the next task. key is empty if none is due. expired means that the task is still
// claimed by a worker that has crashed or stopped renewing it.
//
// A task is due if it was never attempted, its retry delay has passed, or its claim has expired.
// Each case is a range of an index on the status, optionally the type, and dueColumn. A single
// condition would sort all rows.
func (f *finder) next(t *state.Tx, allowed filter) (key mapping.SortKey, expired bool, err error) {
	m := f.m
	where, args := allowed.where(m)
	where += m.Where.Aged
	if m.AvailableAt != "" {
		where += ` and (` + m.Qualified(m.AvailableAt) + ` is null or ` + m.Times.Compare(m.AvailableAt, `<=`, `0`) + `)`
	}
	if f.claimOrder != "" {
		return f.nextInClaimOrder(t, where, args)
	}
	due := m.Qualified(f.dueColumn)
	order := due + `, ` // PostgreSQL needs this term to avoid a sort, whereas MySQL would sort because of it
	if m.Kind() == outrider.MySQL {
		order = ``
	}
	if key, _, err = f.lockPending(t, order, where+` and `+due+` is null`, args); err != nil || key != "" {
		return key, false, err
	}
	key, dueAt, err := f.lockPending(t, m.Times.SortBy(f.dueColumn)+`, `, where+` and `+m.Times.Compare(f.dueColumn, `<=`, `?`), withAge(args, f.dueAfter))
	if err != nil {
		return "", false, err
	}
	abandoned, claimedAt, err := f.lockFirst(t, m.ClaimedAt, m.Times.SortBy(m.ClaimedAt)+`, `, f.expiredClaims(where), withAge(args, m.StuckAfter))
	if err != nil || abandoned == "" || key != "" && dueAt <= claimedAt {
		return key, false, err
	}
	return abandoned, true, nil
}

// nextInClaimOrder is next for a mapping with a ClaimOrder.
func (f *finder) nextInClaimOrder(t *state.Tx, where string, args []any) (key mapping.SortKey, expired bool, err error) {
	m := f.m
	due := where + ` and (` + m.Qualified(f.dueColumn) + ` is null or ` + m.Times.Compare(f.dueColumn, `<=`, `?`) + `)`
	var keys []mapping.SortKey
	for _, status := range m.Where.PendingRanges() {
		if key, err = f.lockFirstSorted(t, status+due, withAge(args, f.dueAfter)); err != nil {
			return "", false, err
		}
		keys = append(keys, key)
	}
	abandoned, err := f.lockFirstSorted(t, f.expiredClaims(where), withAge(args, m.StuckAfter))
	keys = slices.DeleteFunc(append(keys, abandoned), func(key mapping.SortKey) bool { return key == "" })
	if err != nil || len(keys) < 2 {
		return cmp.Or(keys...), abandoned != "", err
	}
	in, list := m.Keys.In(keys)
	key, _, err = f.lockFirst(t, m.ClaimedAt, f.claimOrder, in, list)
	return key, key == abandoned, err
}

// expiredClaims returns the condition for expired claims. Its last placeholder is for withAge.
func (f *finder) expiredClaims(where string) string {
	return f.m.Where.Claimed + f.m.Where.Owned + where + ` and ` + f.m.Times.Compare(f.m.ClaimedAt, `<=`, `?`)
}

// withAge returns a copy of args with the argument of Times.Compare for times at least age ago.
func withAge(args []any, age time.Duration) []any {
	return append(slices.Clip(args), -storekit.CeilMicros(age))
}

// lockPending is lockFirst for the pending tasks that satisfy further conditions, and for dueColumn.
func (f *finder) lockPending(t *state.Tx, order, where string, args []any) (key mapping.SortKey, at int64, err error) {
	var keys []mapping.SortKey
	for _, status := range f.m.Where.PendingRanges() {
		found, foundAt, err := f.lockFirst(t, f.dueColumn, order, status+where, args)
		if err != nil {
			return "", 0, err
		}
		if found != "" {
			keys, key, at = append(keys, found), found, foundAt
		}
	}
	if len(keys) < 2 {
		return key, at, nil
	}
	in, list := f.m.Keys.In(keys)
	return f.lockFirst(t, f.dueColumn, order, in, list)
}

// lockFirstSorted locks the first unlocked row in the claim order. It sorts without locks and then
// locks one row at a time, because MySQL locks all rows that it sorts, and other workers would find none.
func (f *finder) lockFirstSorted(t *state.Tx, where string, args []any) (mapping.SortKey, error) {
	m := f.m
	for limit := 16; ; limit *= 4 {
		keys, err := m.Keys.Select(t, m.ByStatus+` where `+where+` order by `+f.claimOrder+m.Keys.OrderBy()+` limit `+strconv.Itoa(limit), args...)
		if err != nil {
			return "", err
		}
		for i := range keys {
			in, list := m.Keys.In(keys[i : i+1])
			if key, _, err := f.lockFirst(t, f.dueColumn, ``, m.Narrow(in, where), slices.Concat(list, args)); err != nil || key != "" {
				return key, err
			}
		}
		if len(keys) < limit || limit > mapping.MaxBatch {
			return "", nil
		}
	}
}

// lockFirst locks the first unlocked row that satisfies a condition, and returns its time in a
// column. key is empty if there is no such row. order is empty or ends with a comma.
func (f *finder) lockFirst(t *state.Tx, column, order, where string, args []any) (key mapping.SortKey, at int64, err error) {
	m, scanner := f.m, f.m.Keys.Scanner()
	var micros sql.NullInt64
	err = t.Row(scanner.Dest(&micros), `select `+m.Keys.Columns()+`, `+m.Times.Micros(column)+` from `+m.ByStatus+` where `+where+`
		order by `+order+m.Keys.OrderBy()+` limit 1`+m.SkipLocked(), args...)
	if errors.Is(err, sql.ErrNoRows) {
		return "", 0, nil
	} else if err != nil {
		return "", 0, err
	}
	return scanner.Key(), micros.Int64, nil
}
