package tasks

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// readyIndex has the queries on the index of ready tasks, which is ordered by type, priority and group.
//
// A pending task is ready if it has no available_at, or if a worker has copied that time to reached_at
// after it passed. Scheduled tasks therefore cost a claim nothing, whatever their groups and priorities.
// Any later change of available_at makes the task wait again.
type readyIndex struct {
	o       *state.Outbox
	ready   string // the part of a query from the table to the end of a condition
	timed   string // the same for tasks that are not ready, up to the comparison of their time
	inGroup string // ORDER BY terms

	untimedRange, timedRange string // the end of a query for a range of dueOrder in one group
}

func newReadyIndex(o *state.Outbox) readyIndex {
	if !o.NativeTasks {
		return readyIndex{}
	}
	x := readyIndex{o: o, inGroup: `available_at, ` + o.Keys.OrderBy()}
	x.untimedRange, x.timedRange = ` and available_at is null order by `+x.inGroup, ` and available_at is not null order by `+x.inGroup
	const waitUntil, pending = `nullif(available_at, reached_at)`, ` where status = 'PENDING' and `
	ready, timed := o.Quoted, o.Quoted
	switch o.Kind() {
	case outrider.MySQL:
		from := o.ForceIndex(o.Quoted, state.ReadyIndex) + pending
		x.ready, x.timed = from+`wait_until is null`, from
		x.untimedRange = ` and available_at is null order by ` + o.Keys.OrderBy() // a column that is NULL would cause a sort
		return x
	case outrider.SQLite:
		ready, timed = ready+` indexed by `+state.ReadyIndex, timed+` indexed by outbox_tasks_timed_idx`
	default:
		// If its statistics show a range as empty, PostgreSQL can read all of it from another index. It has no estimate
		// for a subquery. The untimed range has no such condition, so it continues with the timed one.
		x.inGroup = `available_at nulls first, ` + o.Keys.OrderBy()
		x.untimedRange, x.timedRange = ` order by `+x.inGroup, ` and available_at > (select '-infinity'::timestamptz) order by `+x.inGroup
	}
	x.ready = ready + pending + waitUntil + ` is null`
	x.timed = timed + pending + waitUntil + ` is not null and `
	return x
}

// due locks the tasks whose time has come, but which are not yet ready.
func (x readyIndex) due(isolated []mapping.SortKey) lookup[mapping.SortKey] {
	where, args := filter{isolated: isolated}.where(x.o.Mapping)
	return keyLookup(x.o.Mapping, x.dueWithin(0, where)+` limit ?`+x.o.SkipLocked(), args)
}

// dueWithin returns the part after FROM of a query for the tasks that can be promoted after some time, in order.
func (x readyIndex) dueWithin(d time.Duration, where string) string {
	if x.o.Kind() == outrider.MySQL {
		return x.timed + `wait_until <= ` + x.o.NowPlus(d) + where + ` order by wait_until`
	}
	return x.timed + x.o.Times.Compare(x.o.NextAttempt, `<=`, d) + where + ` order by available_at`
}

// promote makes up to maxBatch due tasks ready, and returns their number.
func (x readyIndex) promote(t *claimTx, isolated []mapping.SortKey) (int, error) {
	o := x.o
	keys, err := x.due(isolated).first(t, maxBatch)
	if err != nil || len(keys) == 0 {
		return 0, err
	}
	backdated, created := backdating(o)
	due := `case when ` + backdated + ` then ` + created + ` else available_at end`
	return len(keys), reposition(t, o, keys, o.Rows.Change().Set(o.NextAttempt, due).Set("reached_at", due))
}

// readyTasks selects the ready tasks of one type in a transaction.
type readyTasks struct {
	readyIndex
	t        *claimTx
	taskType string
	from     string
	args     []any
}

func (x readyIndex) of(t *claimTx, allowed filter) readyTasks {
	where, args := filter{isolated: allowed.isolated}.where(x.o.Mapping)
	return readyTasks{x, t, allowed.onlyType, x.ready + where + ` and task_type = ?`, append(args, allowed.onlyType)}
}

func (r readyTasks) with(args ...any) []any { return slices.Concat(r.args, args) }

// head locks and reads the first unlocked tasks. Within a priority, those with a group come first, and untimed tasks precede timed ones.
func (r readyTasks) head() lookup[*claim] {
	return lockingFirst(r.t, r.o, r.from+` order by priority desc, group_key desc, `+r.inGroup, r.args)
}

// timedHead locks and reads the first unlocked timed tasks of a priority that have no group.
func (r readyTasks) timedHead(priority int) lookup[*claim] {
	return lockingFirst(r.t, r.o, r.timedWithoutGroup(), r.with(priority))
}

// firstTimed reads the available_at of the tasks of timedHead, in microseconds since 1970. It locks none.
func (r readyTasks) firstTimed(priority int) lookup[int64] {
	query := `select ` + r.o.Times.Micros(r.o.NextAttempt) + ` from ` + r.timedWithoutGroup() + ` limit ?`
	return lookup[int64]{query: query, args: r.with(priority), scan: scanValue[int64]}
}

func (r readyTasks) timedWithoutGroup() string {
	return r.from + ` and priority = ? and group_key = ''` + r.timedRange
}
