package task

import (
	"slices"
	"sync"
	"time"
)

// maxSlotWait is how long a claimed task can wait for a slot before it is released.
const maxSlotWait = time.Second

// startQueue has the claimed tasks that have not started. It starts each when it has a slot and its rates allow
// it, even while the scheduler waits for a claim. It is safe for concurrent use.
type startQueue struct {
	// launch runs some tasks, or releases those that are unwanted. It must not block.
	launch func(...*job)
	// unwanted returns the current test for the tasks to release, or nil if there are none.
	unwanted    func() func(*job) bool
	concurrency int

	mu       sync.Mutex
	slots    int           // the free ones; a task has one until its handler returns
	occupied map[*kind]int // the others
	shares   shares
	timed    []*job      // the tasks that have a slot, in the order of their starts
	slotless []*job      // the others, in the order of their claims
	timer    *time.Timer // for the next start, or the next release by maxSlotWait
}

func newStartQueue(slots int, launch func(...*job), unwanted func() func(*job) bool) *startQueue {
	q := &startQueue{launch: launch, unwanted: unwanted, concurrency: slots, slots: slots, occupied: map[*kind]int{}}
	q.timer = time.AfterFunc(time.Hour, func() { q.change(func() {}) })
	q.timer.Stop()
	return q
}

// change calls f under the lock, and then starts the tasks that can start.
func (q *startQueue) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
	now := time.Now()
	q.releaseStale(now)
	q.assignSlots()
	next := q.startDue(now)
	if len(q.slotless) > 0 {
		next = sooner(next, q.slotless[0].claimed.Add(maxSlotWait))
	}
	if next.IsZero() {
		q.timer.Stop()
	} else {
		q.timer.Reset(next.Sub(now))
	}
}

// add queues the tasks of a claim. If one of them runs alone, only suspects remain.
func (q *startQueue) add(jobs []*job) {
	q.change(func() {
		jobs = q.release(jobs, func(j *job) bool { return j.unwanted || j.deferred })
		for _, j := range jobs {
			if !j.ahead && q.hasRoom(j.kind, 0) {
				q.assignSlot(j)
			} else {
				q.slotless = append(q.slotless, j)
			}
		}
		if slices.ContainsFunc(jobs, func(j *job) bool { return j.solo != nil }) {
			q.releaseWaiting(func(j *job) bool { return !j.admitted })
		}
		q.releaseWaiting(q.unwanted())
	})
}

// review follows an event that can make waiting tasks unwanted.
func (q *startQueue) review() { q.change(func() { q.releaseWaiting(q.unwanted()) }) }

func (q *startQueue) releaseWaiting(unwanted func(*job) bool) {
	if unwanted != nil {
		q.timed = q.release(q.timed, unwanted)
		q.slotless = q.release(q.slotless, unwanted)
	}
}

// leave frees the slot of a task, if it has one.
func (q *startQueue) leave(j *job, unstarted bool) {
	q.change(func() {
		if unstarted {
			j.returnRates()
		}
		q.freeSlot(j)
	})
}

func (q *startQueue) freeSlot(j *job) {
	if j.hasSlot {
		j.hasSlot = false
		q.slots++
		q.occupied[j.kind]--
	}
}

// release releases the unwanted ones of some tasks, and returns the others.
func (q *startQueue) release(jobs []*job, unwanted func(*job) bool) []*job {
	return slices.DeleteFunc(jobs, func(j *job) bool {
		if !unwanted(j) {
			return false
		}
		j.unwanted = true
		q.freeSlot(j)
		q.launch(j)
		return true
	})
}

func (q *startQueue) releaseStale(now time.Time) {
	stale := func(j *job) bool {
		j.stale = now.Sub(j.claimed) >= maxSlotWait
		return j.stale
	}
	if len(q.slotless) > 0 && stale(q.slotless[0]) {
		q.slotless = q.release(q.slotless, stale)
	}
}

func (q *startQueue) setShares(s shares) { q.change(func() { q.shares = s }) }

func (q *startQueue) hasRoom(k *kind, kept int) bool {
	return q.slots > kept && q.occupied[k] < k.Concurrency
}

// keptFrom leaves one slot to the tasks that are already claimed.
func (q *startQueue) keptFrom(k *kind) int {
	return min(q.shares.kept(k, func(other *kind) int { return q.occupied[other] }), q.concurrency-1)
}

func (q *startQueue) assignSlots() {
	var full *kind
	for i := 0; i < len(q.slotless) && q.slots > 0; {
		j := q.slotless[i]
		if j.kind == full || !q.hasRoom(j.kind, q.keptFrom(j.kind)) {
			full = j.kind
			i++
			continue
		}
		copy(q.slotless[1:], q.slotless[:i])
		q.slotless = q.slotless[1:]
		q.assignSlot(j)
	}
}

func (q *startQueue) assignSlot(j *job) {
	j.hasSlot = true
	q.slots--
	q.occupied[j.kind]++
	at := len(q.timed)
	for at > 0 && q.timed[at-1].Start.After(j.Start) {
		at--
	}
	q.timed = slices.Insert(q.timed, at, j)
}

// startDue returns when the next task can start, or the zero time. Types with their own rates go first, because
// they cannot make up for a late start.
func (q *startQueue) startDue(now time.Time) (next time.Time) {
	var due []*job
	for _, ownRate := range []bool{true, false} {
		q.timed = slices.DeleteFunc(q.timed, func(j *job) bool {
			if (j.SharedRate > 0) != ownRate {
				return false
			}
			if at := j.earliestStart(); at.After(now) {
				next = sooner(next, at)
				return false
			}
			j.useRates(now)
			due = append(due, j)
			return true
		})
	}
	if len(due) > 0 {
		q.launch(due...)
	}
	return next
}

// sooner ignores a if it is zero.
func sooner(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// freeSlots returns how many further tasks of a kind would get a slot at once.
func (q *startQueue) freeSlots(k *kind) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return min(q.slots, k.Concurrency-q.occupied[k])
}

// backlog is the use of a pacer by the waiting tasks.
type backlog struct {
	tasks  int
	needed time.Duration // until a further task could start, if none of them waits for another rate
	first  time.Duration // until the first of them can start
}

// backlog returns what a task of kind k would wait for.
func (q *startQueue) backlog(p *pacer, k *kind) backlog {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	b := backlog{needed: max(0, p.next.Sub(now))}
	for _, j := range slices.Backward(q.timed) {
		if until := max(0, j.Start.Sub(now)); p.delays(k, j, until) {
			b = backlog{b.tasks + 1, b.needed + p.every, until}
		}
	}
	return b
}
