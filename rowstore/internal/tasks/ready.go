package tasks

import (
	"database/sql"
	"errors"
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
}

func newReadyIndex(o *state.Outbox) readyIndex {
	if !o.NativeTasks {
		return readyIndex{}
	}
	x := readyIndex{o: o, inGroup: `available_at, ` + o.Keys.OrderBy()}
	const waitUntil, pending = `nullif(available_at, reached_at)`, ` where status = 'PENDING' and `
	ready, timed := o.Quoted, o.Quoted
	switch o.Kind() {
	case outrider.MySQL:
		from := o.ForceIndex(o.Quoted, state.ReadyIndex) + pending
		x.ready, x.timed = from+`wait_until is null`, from
		return x
	case outrider.SQLite:
		ready, timed = ready+` indexed by `+state.ReadyIndex, timed+` indexed by outbox_tasks_timed_idx`
	default:
		x.inGroup = `available_at nulls first, ` + o.Keys.OrderBy()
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
		return x.timed + `wait_until <= ` + nowPlus(x.o, d) + where + ` order by wait_until`
	}
	return x.timed + x.o.Times.Compare(x.o.NextAttempt, `<=`, d) + where + ` order by available_at`
}

// promote makes up to maxBatch due tasks ready, and reports whether more may be due.
func (x readyIndex) promote(t *claimTx, isolated []mapping.SortKey) (more bool, _ error) {
	o := x.o
	keys, err := x.due(isolated).first(t, maxBatch)
	if err == nil && len(keys) > 0 {
		t.forget()
		err = o.Rows.Update(t.Tx, keys, o.Rows.Change().Set("reached_at", `available_at`), `1 = 1`)
	}
	if len(t.Rejected.Rows) > 0 {
		return false, state.ErrRestart
	}
	return len(keys) == maxBatch, err
}

func found(err error) (bool, error) {
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil, err
}

// readyTasks selects the ready tasks of one type in a transaction.
type readyTasks struct {
	readyIndex
	t        *claimTx
	taskType string
	from     string
	args     []any
}

func (x readyIndex) of(t *claimTx, taskType string, isolated []mapping.SortKey) readyTasks {
	where, args := filter{isolated: isolated}.where(x.o.Mapping)
	return readyTasks{x, t, taskType, x.ready + where + ` and task_type = ?`, append(args, taskType)}
}

func (r readyTasks) with(args ...any) []any { return slices.Concat(r.args, args) }

// head locks and reads the first unlocked tasks. Within a priority, those with a group come first.
func (r readyTasks) head() lookup[*claim] {
	o, reader := r.o, newTaskReader(r.o)
	from := r.from + ` order by priority desc, group_key desc, ` + r.inGroup + ` limit ?` + o.SkipLocked()
	if o.Records.Join != `` { // the join must follow the lock, which can return a newer version of the row
		from = `(select ` + o.Records.Inputs + `, error, group_key from ` + from + `) locked` + o.Records.Join
	}
	return lookup[*claim]{query: `select ` + reader.Columns + ` from ` + from, args: append([]any{mapping.AnySize}, r.args...), scan: reader.scan,
		after: func() error { return o.Flags.QueueLast(r.t.Tx, &r.t.lastFlag) }}
}

// highestPriority returns the highest priority of a task that does not exceed a limit.
func (r readyTasks) highestPriority(limit int) (priority int, ok bool, err error) {
	ok, err = found(r.t.Row([]any{&priority}, `select priority from `+r.from+` and priority <= ? order by priority desc limit 1`, r.with(limit)...))
	return priority, ok, err
}

// groupsAfter returns the groups of the first n tasks that follow a group, in descending order. The tasks
// without a group are last, so the empty name starts from the beginning.
func (r readyTasks) groupsAfter(priority int, after string, n int) (groups []string, err error) {
	where, args := ``, r.with(priority, n)
	if after != "" {
		where, args = ` and group_key < ?`, r.with(priority, after, n)
	}
	err = r.t.Rows(func(rows *sql.Rows) error {
		var group string
		err := rows.Scan(&group)
		if r.o.Kind() == outrider.MySQL { // lockInGroup would find the same rows for each spelling
			group = state.GroupOf(group)
		}
		groups = append(groups, group)
		return err
	}, `select group_key from `+r.from+` and priority = ?`+where+` order by group_key desc limit ?`, args...)
	return slices.Compact(groups), err
}

// lockInGroup locks the first n unlocked tasks of a group.
func (r readyTasks) lockInGroup(priority int, group string, n int) ([]mapping.SortKey, error) {
	return r.o.Keys.Select(r.t, r.from+` and priority = ? and group_key = ? order by `+r.inGroup+` limit ?`+r.o.SkipLocked(), r.with(priority, group, n)...)
}
