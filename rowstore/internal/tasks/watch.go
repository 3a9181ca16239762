package tasks

import (
	"strconv"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/watch"
)

// watchedTasks returns the arguments of Watcher.Of. A task that they miss is found by the worker's own, slower poll.
// With integer IDs, every poll reads the newest rows, which include those that commit out of order.
func (f *finder) watchedTasks() (newest []string, older func(*state.Outbox) []string) {
	m := f.m
	if m.IDColumn.Class != sqldb.Integer {
		return f.dueRanges(), func(*state.Outbox) []string { return nil }
	}
	id := m.Quote(m.ID) // the cast keeps an unsigned difference from overflowing
	recent := id + ` > (select cast(max(` + id + `) as ` + m.Bigint() + `) - ` + strconv.Itoa(watch.RangeRows) + ` from ` + m.Quoted + `)`
	due := m.Where.Pending + m.Where.Aged + f.available + ` and (` + m.Qualified(f.dueColumn) + ` is null or ` +
		m.Times.Compare(f.dueColumn, `<=`, f.ago(f.dueAfter)) + `)`
	// COALESCE keeps the database from using an index on the status.
	return []string{m.ByID + ` where ` + recent + ` and coalesce(` + due + `, false)`}, f.indexedRanges
}

// indexedRanges returns the ranges of all due tasks, if an index separates them from the scheduled ones.
func (f *finder) indexedRanges(o *state.Outbox) []string {
	switch {
	case o.NativeTasks:
		x := newReadyIndex(o)
		return []string{x.ready + ` order by task_type, priority desc`, x.dueWithin(0, ``)}
	case o.DueKey == nil:
		return nil
	}
	return f.dueRanges()
}

func (f *finder) dueRanges() (ranges []string) {
	m, status := f.m, f.m.Where
	if m.DueKey != nil {
		status = status.SortedBy(m.DueKey[0])
	}
	for _, where := range status.DueTasks(f.dueAfter) {
		ranges = append(ranges, m.ByDue+` where `+where+m.Where.Aged+status.IndexOrder(m.DueKey...))
	}
	return ranges
}
