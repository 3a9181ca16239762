package tasks

import (
	"context"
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
	free         int // set by narrow
}

func (l *sharedSlots) lock(t *claimTx) error {
	err := l.row.queue(t.Tx)
	l.tasks.prefetch(t)
	return err
}

// count returns the number of free slots, and whether a claim is useless.
//
// Without a free slot, a claim can still recover an expired one, which passes on its own. More claims than the limit
// can expire, because a crashed worker also leaves those whose slots it had freed. Their recovery waits for the live ones.
func (l *sharedSlots) count(t *claimTx) (free int, full bool, _ error) {
	running, err := l.tasks.read(t)
	if err == nil && len(running) >= l.limit {
		err = l.tasks.freed.refresh(t, l.tasks.o)
	}
	running = slices.DeleteFunc(running, l.tasks.freed.has)
	free = l.limit - len(running)
	l.tasks.filled.set(l.row.name, free <= 0)
	live := slices.DeleteFunc(running, func(task runningTask) bool { return task.expired })
	return free, len(live) >= l.limit, err
}

func (l *sharedSlots) narrow(t *claimTx, a *allowance) (err error) {
	var full bool
	if l.free, full, err = l.count(t); l.free <= 0 {
		a.reached, a.onlyRecovery = store.ReachedLimit{Limit: store.LimitConcurrency, Index: l.index}, true
	}
	if err != nil || full { // a claim that would take nothing must not repeat its attempt to lock the limit
		a.tasks = 0
		return err
	}
	a.tasks = min(a.tasks, max(l.free, 1))
	return l.row.check(t.Tx)
}

func (l *sharedSlots) reserve(t *claimTx, claims []*claim, _ []int64) error {
	for _, c := range claims {
		c.slot.limited = l.tasks.o.NativeTasks
	}
	l.tasks.filled.set(l.row.name, len(claims) >= l.free)
	return l.row.certify(t.Tx)
}

func (s *sharedLimits) slots(p store.TakeParams, i int) *sharedSlots {
	l := p.Concurrency[i]
	return &sharedSlots{row: rateLock{source: "slots of " + s.o.Source, name: l.Name}, index: i, limit: l.Limit, tasks: runningTasks{s, l.Types, false}}
}

// fullSlots returns a limit that certainly leaves a claim empty, or the zero value. It counts again only those that were full,
// and takes no lock. Workers that wait for a slot would otherwise keep the lock from the one that has a slot to fill.
func (s *sharedLimits) fullSlots(ctx context.Context, p store.TakeParams) store.ReachedLimit {
	for i, l := range p.Concurrency {
		if len(p.Successes) > 0 || !s.filled.get(l.Name) {
			continue
		}
		var full bool
		err := s.o.DB.Read(ctx, func(t *state.Tx) (err error) {
			_, full, err = s.slots(p, i).count(&claimTx{Tx: t})
			return err
		})
		if full && err == nil { // the claim reports an error
			return store.ReachedLimit{Limit: store.LimitConcurrency, Index: i}
		}
	}
	return store.ReachedLimit{}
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
	id      mapping.SortKey // see mapping.Keys.IDKey
	group   string
	fence   sql.NullString
	expired bool
}

func (r runningTasks) lookup() lookup[runningTask] {
	m, group := r.o.Mapping, `''`
	if r.withGroups {
		group = `group_key`
	}
	where, args := ofTypes(m, r.types)
	expired := m.Times.Compare(m.ClaimedAt, `<=`, -m.StuckAfter)
	if !m.NativeTasks {
		where += m.Where.Owned + ` and not (` + expired + `)`
	}
	var task runningTask
	scanner := m.Keys.Scanner()
	dest := scanner.Dest(&task.group, &task.fence, &task.expired)
	return lookup[runningTask]{query: `select ` + m.Keys.Columns() + `, ` + group + `, ` + ownership{m: m}.fence() + `, case when ` + expired + ` then 1 else 0 end
		from ` + m.ByStatus + ` where ` + claimedRange(m, m.Where) + where + ` limit ?`, args: args,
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
