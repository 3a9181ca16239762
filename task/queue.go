package task

import (
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxSlotWait is how long a claimed task can wait for a slot before it is released.
const maxSlotWait = time.Second

// startQueue moves a worker's jobs through their stages. A claimed task waits here for three things, in this order:
//
//  1. A slot. Only prefetched tasks lack one, and they get it in the order of their claims.
//  2. The end of the other tasks, if it must run alone; see suspects.
//  3. Its start under the shared rates, which the store has set, and under the worker's own; see pacer.
//
// A timer or a returning handler starts the next task, so a slow claim delays none. A task that can no longer start soon is
// released, because another worker could run it: after maxSlotWait, after a request to stop it, and when the worker stops,
// is paused, or holds its type or group. A release returns the attempt, and the task keeps its place.
//
// Its methods are safe for concurrent use.
type startQueue struct {
	kinds []*kind // by kind.index
	// launch runs or releases a job in a new goroutine.
	launch func(*job)
	// unwanted returns the current test for the waiting jobs to release, or nil if there are none. It runs under mu.
	unwanted func() func(*job) bool
	// changed is signaled when a claim may have become possible.
	changed chan struct{}

	mu       sync.Mutex
	slots    slots
	suspects suspects
	queued   []*job          // the jobs in that stage, in the order of their claims
	paced    []*job          // the jobs in that stage, in the order of their starts
	holders  map[*job]string // the groups that outcomes hold, until the store has recorded these
	offers   *offers         // those that the scheduler has not taken, or nil
	timer    *time.Timer     // for the next start, or the next release by maxSlotWait
}

func newStartQueue(size int, kinds []*kind, launch func(*job), unwanted func() func(*job) bool) *startQueue {
	q := &startQueue{kinds: kinds, launch: launch, unwanted: unwanted, changed: make(chan struct{}, 1), holders: map[*job]string{},
		slots: slots{size: size, kinds: make([]kindSlots, len(kinds)), jobs: map[*job]struct{}{}}}
	q.timer = time.AfterFunc(time.Hour, func() { q.change(func() {}) })
	q.timer.Stop()
	return q
}

// change calls f under the lock, and then starts the tasks that can start.
func (q *startQueue) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if f(); len(q.queued)+len(q.paced) == 0 {
		return
	}
	now := time.Now()
	q.releaseStale(now)
	q.assignSlots()
	next := q.startDue(now)
	if len(q.queued) > 0 {
		next = sooner(next, q.queued[0].claimed.Add(maxSlotWait))
	}
	if !next.IsZero() {
		q.timer.Reset(next.Sub(now))
	}
}

// each calls f for all jobs, under the lock.
func (q *startQueue) each(f func(*job)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for j := range q.slots.jobs {
		f(j)
	}
}

// add queues the tasks of a claim. If one of them runs alone, only suspects remain.
func (q *startQueue) add(jobs []*job) {
	q.change(func() {
		for _, j := range jobs {
			switch q.suspects.admit(j); {
			case j.deferred:
				q.release(j)
			case !j.prefetched && q.slots.mayTake(j.kind, 0):
				q.assignSlot(j)
			default:
				q.slots.move(j, queued)
				q.queued = append(q.queued, j)
			}
		}
		if slices.ContainsFunc(jobs, (*job).alone) {
			q.releaseWaiting(func(j *job) bool { return !j.suspect })
		}
		q.releaseWaiting(q.unwanted())
	})
}

// review follows an event that can make waiting tasks unwanted.
func (q *startQueue) review() { q.change(func() { q.releaseWaiting(q.unwanted()) }) }

func (q *startQueue) releaseWaiting(unwanted func(*job) bool) {
	if unwanted != nil {
		released := func(j *job) bool { return unwanted(j) && q.release(j) }
		q.paced, q.queued = slices.DeleteFunc(q.paced, released), slices.DeleteFunc(q.queued, released)
	}
}

// release always returns true. The caller removes the job from its list.
func (q *startQueue) release(j *job) bool {
	j.unwanted = true
	q.slots.move(j, recording)
	q.launch(j)
	return true
}

// releaseStale also ends prefetching for the kinds of these jobs, until their handlers are fast again.
func (q *startQueue) releaseStale(now time.Time) {
	for len(q.queued) > 0 && now.Sub(q.queued[0].claimed) >= maxSlotWait {
		use := &q.slots.kinds[q.queued[0].kind.index]
		use.took = max(use.took, 2*maxSlotWait)
		q.release(q.queued[0])
		q.queued = q.queued[1:]
	}
}

func (q *startQueue) assignSlots() {
	var full *kind
	for i := 0; i < len(q.queued) && q.slots.total.occupied() < q.slots.size; {
		j := q.queued[i]
		if j.kind == full || !q.slots.mayTake(j.kind, q.slots.keptFromQueued(j.kind, q.kinds)) {
			full = j.kind
			i++
			continue
		}
		copy(q.queued[1:], q.queued[:i])
		q.queued = q.queued[1:]
		q.assignSlot(j)
	}
}

func (q *startQueue) assignSlot(j *job) {
	q.slots.move(j, paced)
	at := len(q.paced)
	for at > 0 && q.paced[at-1].Start.After(j.Start) {
		at--
	}
	q.paced = slices.Insert(q.paced, at, j)
}

// startDue returns when the next task can start, or the zero time. Types with their own rates go first, because
// they cannot make up for a late start.
func (q *startQueue) startDue(now time.Time) (next time.Time) {
	together := &cohort{}
	for _, ownRate := range []bool{true, false} {
		q.paced = slices.DeleteFunc(q.paced, func(j *job) bool {
			if (j.kind.SharedRate > 0) != ownRate {
				return false
			}
			at := j.earliestStart()
			if j.alone() && q.slots.total.unsettled() > 1 {
				at = later(at, j.aloneBy)
			}
			if at.After(now) {
				next = sooner(next, at)
				return false
			}
			j.useRates(now)
			j.cohort, j.started = together, now
			together.running++
			q.slots.move(j, running)
			q.launch(j)
			return true
		})
	}
	return next
}

// ended frees the slot of a job that has an outcome. took is 0 unless its handler has run. If the job
// is offered, the result is what its goroutine must wait for.
func (q *startQueue) ended(j *job, o store.Outcome, took time.Duration, offer bool) (pending *offers) {
	q.change(func() {
		if j.ended = time.Now(); j.cohort != nil {
			j.cohort.running--
		}
		if o.Unstarted {
			j.returnRates()
		}
		if o.GroupHold > 0 {
			q.holders[j] = groupOf(j.Task)
		}
		if took > 0 {
			q.slots.kinds[j.kind.index].recordDuration(took)
		}
		q.slots.move(j, recording)
		if offer {
			pending = q.offer(j, o)
		}
		if took > 0 && o.State != store.Published { // the handler can have caused a hold
			q.releaseWaiting(q.unwanted())
		}
	})
	return pending
}

// leave moves a job whose outcome is stored to the stage resting or unclaimed. A blocked job has no slot in which it could rest.
func (q *startQueue) leave(j *job, to stage) (moved bool) {
	q.change(func() {
		if moved = j.stage != blocked || to == unclaimed; moved {
			q.settle(j, to)
			signal(q.changed)
		}
	})
	return moved
}

func (q *startQueue) unsettled() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.slots.total.unsettled()
}

// settle moves a job whose outcome no longer delays others to the stage unclaimed, resting or blocked. It needs the lock.
func (q *startQueue) settle(j *job, to stage) {
	if to != blocked {
		delete(q.holders, j)
	}
	q.suspects.settled(j)
	q.slots.move(j, to)
}

// signal wakes the reader of a channel with a buffer of one, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
