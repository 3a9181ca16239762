package tasks

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// finder selects and locks the tasks that are claimed next.
type finder struct {
	m          *mapping.Mapping
	dueColumn  string        // when a pending task is due, or when it was last attempted
	dueAfter   time.Duration // from the time in dueColumn until the task is due
	claimOrder string        // ORDER BY terms for Spec.ClaimOrder, each followed by a comma
	available  string        // the end of a condition that Spec.AvailableAt has passed, or empty
	ahead      time.Duration // see after
}

func newFinder(m *mapping.Mapping, retryDelay time.Duration) *finder {
	f := &finder{m: m, dueColumn: m.DueColumn(), claimOrder: claimOrderTerms(m)}
	if m.NextAttempt == "" {
		f.dueAfter = retryDelay
	}
	return f.after(0)
}

// after returns a finder whose ranges have at least the tasks that will be due after some seconds.
func (f *finder) after(ahead time.Duration) *finder {
	later, m := *f, f.m
	if later.ahead = ahead; m.AvailableAt != "" {
		later.available = ` and (` + m.Qualified(m.AvailableAt) + ` is null or ` + m.Times.Compare(m.AvailableAt, `<=`, ahead) + `)`
	}
	return &later
}

// next locks up to n pending tasks that are due, in order. If the next task is still claimed by a worker
// that has crashed or stopped renewing it, next returns only that one, with expired set.
//
// Without a claim order, expired claims go first, so that a backlog cannot keep the tasks of a crashed worker
// from running. Tasks that were never attempted follow, and retries are last. Each case is a range of an index
// on the status, optionally the type, and dueColumn. A single condition would sort all rows.
func (f *finder) next(t *claimTx, allowed filter, n int) (keys []mapping.SortKey, expired bool, err error) {
	if f.claimOrder != "" {
		return f.nextInClaimOrder(t, allowed, n)
	}
	rows, err := f.expired(allowed).first(t, 1)
	if err != nil || len(rows) > 0 {
		return rows, true, err
	}
	if rows, err = f.lockPending(t, f.fresh(allowed), n); err == nil && len(rows) == 0 {
		rows, err = f.lockPending(t, f.retries(allowed), n)
	}
	return rows, false, err
}

// prefetch sends the first queries of next.
func (f *finder) prefetch(t *claimTx, allowed filter, n int) {
	if f.claimOrder == "" {
		f.expired(allowed).prefetch(t, 1)
		for _, r := range f.fresh(allowed) {
			f.locking(r).prefetch(t, n)
		}
		return
	}
	for _, r := range append(f.due(allowed), f.expiredInOrder(allowed, f.byClaimOrder())) {
		f.sorting(r).prefetch(t, n+spareCandidates)
	}
}

// indexRange describes tasks that one index lookup can find.
type indexRange struct {
	where string
	args  []any
	order string // empty, or ORDER BY terms that each end with a comma
	byID  bool   // where lists the IDs
}

// rangeOrder is an indexRange.order with the conditions on the status that suit it.
type rangeOrder struct {
	status *mapping.Conditions
	terms  string
}

// orderBy returns the rangeOrder for ORDER BY terms that begin with a column.
func (f *finder) orderBy(column string, descending bool, terms string) rangeOrder {
	status := f.m.Where.SortedBy(column)
	return rangeOrder{status, status.StatusOrder(descending) + terms}
}

// eligible is filter.where with the conditions that apply to tasks in any state.
func (f *finder) eligible(allowed filter) (where string, args []any) {
	if where, args = allowed.where(f.m); f.ahead == 0 {
		where += f.m.Where.Aged
	}
	return where + f.available, args
}

// pending returns a range for each status value of pending tasks and each of some conditions.
func (f *finder) pending(allowed filter, order rangeOrder, conditions ...string) (ranges []indexRange) {
	where, args := f.eligible(allowed)
	for _, status := range order.status.PendingRanges() {
		for _, condition := range conditions {
			ranges = append(ranges, indexRange{status + where + ` and ` + condition, slices.Clip(args), order.terms, false})
		}
	}
	return ranges
}

// fresh returns the tasks that were never attempted. PostgreSQL needs the columns that are NULL in
// ORDER BY to avoid a sort, whereas MySQL would sort because of them.
func (f *finder) fresh(allowed filter) (ranges []indexRange) {
	due := f.m.Qualified(f.dueColumn)
	for i, condition := range f.splitByAvailability(due + ` is null`) {
		order := f.availabilityOrder()
		if f.m.Kind() != outrider.MySQL {
			order = due + `, ` + order
		} else if i == 0 {
			order = ``
		}
		ranges = append(ranges, f.pending(allowed, f.orderBy(f.dueColumn, false, order), condition)...)
	}
	return ranges
}

// retries returns the tasks whose delay has passed.
func (f *finder) retries(allowed filter) []indexRange {
	passed := f.m.Where.Passed(f.dueColumn, f.dueAfter-f.ahead)
	if !slices.Contains(f.m.DueKey, f.dueColumn) { // otherwise the index already omits the scheduled tasks
		passed = f.splitByAvailability(passed...)
	}
	return f.pending(allowed, f.orderBy(f.dueColumn, false, f.m.Times.SortBy(f.dueColumn)+`, `+f.availabilityOrder()), passed...)
}

// due returns the tasks of both fresh and retries, in the claim order.
func (f *finder) due(allowed filter) []indexRange {
	return f.pending(allowed, f.byClaimOrder(), f.splitByAvailability(f.m.Where.Reached([]string{`1 = 1`}, f.dueColumn, f.dueAfter-f.ahead)...)...)
}

// splitByAvailability returns conditions that an index on Spec.AvailableAt can serve. That for NULL is first.
func (f *finder) splitByAvailability(conditions ...string) []string {
	return f.m.Where.Reached(conditions, f.m.AvailableAt, -f.ahead)
}

// availabilityOrder returns the ORDER BY term for Spec.AvailableAt if it follows dueColumn in the
// index. A claim would otherwise sort the backlog.
func (f *finder) availabilityOrder() string {
	if !slices.Equal(f.m.DueKey, []string{f.dueColumn, f.m.AvailableAt}) {
		return ``
	}
	return f.m.Times.SortBy(f.m.AvailableAt) + `, `
}

// expiredRange returns the tasks whose claims have expired, in that order.
func (f *finder) expiredRange(allowed filter) indexRange {
	return f.expiredInOrder(allowed, f.orderBy(f.m.ClaimedAt, false, f.m.Times.SortBy(f.m.ClaimedAt)+`, `))
}

func (f *finder) expiredInOrder(allowed filter, order rangeOrder) indexRange {
	m := f.m
	allowed.isolated = slices.Concat(allowed.isolated, allowed.unrecorded)
	where, args := f.eligible(allowed)
	if allowed.noRecovery {
		where += ` and 1 = 0`
	}
	return indexRange{claimedRange(m, order.status) + m.Where.Owned + where + ` and ` + m.Times.Compare(m.ClaimedAt, `<=`, f.ago(m.StuckAfter)), args, order.terms, false}
}

// claimedRange returns the condition for the claimed tasks. Under statistics from an empty queue, PostgreSQL would read the
// whole backlog from the partial index on unique keys. It cannot prove that this index has the rows of a range.
func claimedRange(m *mapping.Mapping, status *mapping.Conditions) string {
	if m.NativeTasks && m.Kind() == outrider.Postgres {
		return `status between 'RUNNING' and 'RUNNING'`
	}
	return status.Claimed
}

// expired locks the tasks of expiredRange.
func (f *finder) expired(allowed filter) lookup[mapping.SortKey] {
	return f.locking(f.expiredRange(allowed))
}

// ago returns the argument of Times.Compare for a time in the past.
func (f *finder) ago(age time.Duration) time.Duration { return f.ahead - age }

// inOrder returns the part after FROM of a query for a range.
func (f *finder) inOrder(r indexRange) string {
	table := f.m.ByDue
	if r.byID {
		table = f.m.ByID
	}
	return table + ` where ` + r.where + ` order by ` + r.order + f.m.Keys.OrderBy()
}

// locking locks the first unlocked rows of a range.
func (f *finder) locking(r indexRange) lookup[mapping.SortKey] {
	return keyLookup(f.m, f.inOrder(r)+` limit ?`+f.m.SkipLocked(), r.args)
}

// lockPending locks the first n tasks of some ranges, by dueColumn and then in the order of the table.
func (f *finder) lockPending(t *claimTx, ranges []indexRange, n int) (all []mapping.SortKey, _ error) {
	for _, r := range ranges {
		f.locking(r).prefetch(t, n)
	}
	sorted := true
	for _, r := range ranges {
		found, err := f.locking(r).first(t, n)
		if err != nil {
			return nil, err
		}
		sorted = sorted && (len(all) == 0 || len(found) == 0)
		all = append(all, found...)
	}
	if sorted {
		return all, nil
	}
	return f.sortLocked(t, all, f.m.Times.SortBy(f.dueColumn)+`, `, n)
}

// sortLocked returns the first n of some rows.
func (f *finder) sortLocked(t *claimTx, rows []mapping.SortKey, order string, n int) ([]mapping.SortKey, error) {
	in, ids := f.m.Keys.In(rows)
	return f.locking(indexRange{in, ids, order, true}).first(t, n)
}
