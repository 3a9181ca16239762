package tasks

import (
	"database/sql"
	"math"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// sharedSlots limits the running tasks of some types. It stores no counter, so a crash cannot leave a wrong one.
type sharedSlots struct {
	row          rateLock
	index, limit int
	tasks        runningTasks
}

func (l *sharedSlots) lock(t *claimTx) error {
	err := l.row.queue(t.Tx)
	l.tasks.prefetch(t)
	return err
}

func (l *sharedSlots) narrow(t *claimTx, a *allowance) error {
	if err := l.row.check(t.Tx); err != nil {
		return err
	}
	running, err := l.tasks.read(t)
	free := l.limit - len(running)
	if free <= 0 {
		free, a.reached = 0, store.ReachedLimit{Limit: store.LimitConcurrency, Index: l.index}
		if l.tasks.o.NativeTasks {
			free, a.onlyRecovery = 1, true
		}
	}
	a.tasks = min(a.tasks, free)
	return err
}

func (l *sharedSlots) reserve(t *claimTx, claims []*claim, _ []int64) error {
	for _, c := range claims {
		c.slot.limited = l.tasks.o.NativeTasks
	}
	return l.row.certify(t.Tx)
}

// runningTasks selects the tasks that occupy the slots of a limit. Lock the limit first. In outbox_tasks, a task whose
// claim has expired keeps its slot, and passes it to the claim that recovers it. An adopted table may never recover it.
type runningTasks struct {
	*sharedLimits
	types      []string // empty: all
	withGroups bool
}

type runningTask struct {
	id    mapping.SortKey // see mapping.Keys.IDKey
	group string
}

func (r runningTasks) lookup() lookup[runningTask] {
	m, group := r.o.Mapping, `''`
	if r.withGroups {
		group = `group_key`
	}
	where, args := ofTypes(m, r.types)
	if !m.NativeTasks {
		where += m.Where.Owned + ` and not (` + m.Times.Compare(m.ClaimedAt, `<=`, -m.StuckAfter) + `)`
	}
	var task runningTask
	scanner := m.Keys.Scanner()
	dest := scanner.Dest(&task.group)
	return lookup[runningTask]{query: `select ` + m.Keys.Columns() + `, ` + group + ` from ` + m.ByStatus + ` where ` + m.Where.Claimed + where + ` limit ?`, args: args,
		scan: func(rows *sql.Rows) (runningTask, error) {
			err := rows.Scan(dest...)
			task.id = m.Keys.IDKey(scanner.Key())
			return task, err
		}}
}

func (r runningTasks) prefetch(t *claimTx) { r.lookup().prefetch(t, math.MaxInt32) }

// read omits the isolated tasks, and the successes that the transaction has written since prefetch.
func (r runningTasks) read(t *claimTx) ([]runningTask, error) {
	tasks, err := r.lookup().first(t, math.MaxInt32)
	var isolated []mapping.SortKey
	if err == nil && !r.isolation.none.Load() {
		isolated, err = r.isolation.list(t.Tx)
	}
	ended := map[mapping.SortKey]bool{}
	for _, key := range append(keysOf(t.recorded), isolated...) {
		ended[r.o.Keys.IDKey(key)] = true
	}
	return slices.DeleteFunc(tasks, func(task runningTask) bool { return ended[task.id] }), err
}
