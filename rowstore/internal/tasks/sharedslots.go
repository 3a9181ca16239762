package tasks

import (
	"database/sql"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// freedSlotsInterval is how often a process that has reached a limit reads which slots the workers have freed.
const freedSlotsInterval = 250 * time.Millisecond

// sharedSlots limits the running tasks of some types. It counts their rows and stores no counter, so a crash cannot leave a wrong one.
//
// A row whose handler has ended stays claimed while the application locks it. Its worker reports that, and the row is then not counted.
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
	if err != nil {
		return err
	}
	if len(running) >= l.limit {
		err = l.tasks.freed.refresh(t, l.tasks.o)
	}
	free := l.limit - len(slices.DeleteFunc(running, l.tasks.freed.has))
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

// freedSlots remembers the claims whose slots are free although their rows are still claimed. A handler
// that has ended never runs again under the same claim, so an old entry cannot let a limit be exceeded.
type freedSlots struct {
	mu     sync.Mutex
	fences map[mapping.SortKey]int64 // see state.Troubles.FreedSlots
	readAt time.Time
}

func (f *freedSlots) refresh(t *claimTx, o *state.Outbox) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readAt) >= freedSlotsInterval {
		f.fences, err = o.Troubles.FreedSlots(t.Tx)
		f.readAt = time.Now()
	}
	return err
}

func (f *freedSlots) has(task runningTask) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	fence, _ := cutReplaced(task.fence.String)
	return f.fences[task.id] == hashFence(fence)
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
	fence sql.NullString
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
	dest := scanner.Dest(&task.group, &task.fence)
	return lookup[runningTask]{query: `select ` + m.Keys.Columns() + `, ` + group + `, ` + ownership{m: m}.fence() + ` from ` + m.ByStatus + ` where ` + claimedRange(m, m.Where) + where + ` limit ?`, args: args,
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
