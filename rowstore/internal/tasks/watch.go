package tasks

import (
	"strconv"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// watchedRows is the number of rows that a poll reads. A task that it misses is found by the worker's own, slower poll.
const watchedRows = 100

// watchedTasks returns the part of a query after FROM that selects some due tasks at a constant cost.
// With integer IDs, these are among the newest rows, which include those that commit out of order.
func (f *finder) watchedTasks() string {
	m, limit := f.m, strconv.Itoa(watchedRows)
	due := m.Where.Pending + m.Where.Aged + f.available + ` and (` + m.Qualified(f.dueColumn) + ` is null`
	if m.NextAttempt != "" {
		due += ` or ` + m.Times.Compare(f.dueColumn, `<=`, `0`)
	}
	due += `)`
	if m.IDColumn.Class != sqldb.Integer {
		return m.ByStatus + ` where ` + due + ` limit ` + limit
	}
	id := m.Quote(m.ID) // the cast keeps an unsigned difference from overflowing
	return m.ByID + ` where ` + m.Narrow(id+` > (select cast(max(`+id+`) as `+m.Bigint()+`) - `+limit+` from `+m.Quoted+`)`, due)
}
