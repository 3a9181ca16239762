package task

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// scheduler claims tasks for its queue during one call of Run. One goroutine makes all claims, so that no two compete for
// the same slots, and each job runs in a goroutine of its own.
//
// A task that is due has not started for the first of these reasons that applies:
//
//  1. The worker claims nothing, because it is paused or stopping, because a worker that it replaces is still claiming, or
//     because an attempt runs alone. See fillSlots.
//  2. The worker asks for no task of this type: the type is held, has all its slots, has enough tasks waiting for a rate, or
//     other types go first. See claimSize.
//  3. The worker has not asked since the task became due, or the forecast did not show it yet. See idlePolls.
//  4. The store has given the claim other tasks or none: the application is down, one of the shared limits in kind.limits is
//     reached, a type with a higher priority needs it, the task's group is held or full, or other tasks go first. See round.ask.
//     The task of a crashed worker is due when its claim has expired, and then goes before the others of its type.
//  5. The task is claimed, and waits for a slot or for its start. See startQueue.
//
// Each of the steps 1, 2 and 4 returns its reason as a Wait, and Worker.Waits reports the latest one for each type.
type scheduler struct {
	*Worker
	queue *startQueue
	// claiming ends Config.Grace after the context of Run, and is also the parent of the handlers' contexts. A claim must outlast
	// that context, because one that is canceled can still commit, and its tasks would count as crashed.
	claiming context.Context
	jobs     sync.WaitGroup // their goroutines

	claimTook     atomic.Int64           // the duration of the last claim
	stopping      atomic.Bool            // it makes no further claim
	waits         atomic.Pointer[[]Wait] // see publishWaits
	startReturned atomic.Bool            // a released task has returned its start under a rate since the last round

	// Only the scheduler's goroutine uses these fields.
	kinds    []*kind // in the order of their turns
	polls    *idlePolls
	replaced []*Worker // those of Config.Replaces that may still be running
}

// newScheduler copies the worker's kinds, because each run has its own state of them.
func newScheduler(ctx, claiming context.Context, w *Worker) *scheduler {
	s := &scheduler{Worker: w, claiming: claiming, polls: newIdlePolls(ctx, w), replaced: w.cfg.Replaces}
	w.cfg.Replaces = nil // a chain of reloads must not keep every worker in memory
	s.waits.Store(new([]Wait))
	for i, k := range w.kinds {
		k.index = i
		s.kinds = append(s.kinds, &k)
	}
	setPacers(&w.cfg, s.kinds)
	s.queue = newStartQueue(w.cfg.Concurrency, slices.Clone(s.kinds), func(j *job) { s.launch(ctx, j) }, func() func(*job) bool { return s.unwanted(ctx) })
	slices.SortFunc(s.kinds, func(a, b *kind) int { return b.Priority - a.Priority })
	return s
}

// run claims tasks until ctx ends, and returns when all jobs have ended.
func (s *scheduler) run(ctx context.Context) {
	s.scheduler.Store(s)
	defer s.scheduler.Store(nil)
	defer context.AfterFunc(ctx, s.queue.review)()
	poll := time.NewTimer(0)
	defer poll.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-poll.C:
		case <-s.polls.silenceEnded:
			s.polls.silenceEnded = nil
		case <-s.queue.changed:
			s.polls.source.End()
		case <-s.wake:
			s.polls.woken = true
			s.polls.source.End()
		}
		poll.Reset(s.fillSlots(ctx))
	}
	s.stopping.Store(true)
	for s.declineOffers(); s.queue.unsettled() > 0; s.declineOffers() {
		<-s.queue.changed
	}
	s.jobs.Wait()
}

// fillSlots claims tasks until the worker can hold no more, or none is due. It returns when to try again.
func (s *scheduler) fillSlots(ctx context.Context) time.Duration {
	for {
		s.gather()
		if reason, wait := s.suspension(); reason != "" || ctx.Err() != nil {
			s.declineOffers()
			s.suspend(reason)
			s.publishWaits()
			return wait
		}
		wait, claimed := s.claim(ctx)
		s.publishWaits()
		if !claimed {
			return wait
		}
	}
}

// suspension returns why the worker may claim no task of any type, or an empty reason, and when that can change without an event.
func (s *scheduler) suspension() (store.WaitReason, time.Duration) {
	var alone time.Duration
	s.queue.change(func() { alone = s.queue.suspects.claimPause() })
	switch mayClaim := s.countReplaced(); {
	case s.paused.Load():
		return store.WaitPaused, s.cfg.Poll
	case alone > 0:
		return store.WaitIsolation, alone
	case !mayClaim:
		return store.WaitReload, s.cfg.Poll
	}
	return "", s.cfg.Poll
}

// gather waits for the tasks that are about to end, so that one claim fills their slots.
func (s *scheduler) gather() {
	for runtime.Gosched(); s.drainChanges(); runtime.Gosched() {
	}
	for {
		left := time.Until(s.queue.gatherUntil(time.Duration(s.claimTook.Load())))
		if left <= 0 {
			return
		}
		select {
		case <-s.queue.changed:
		case <-time.After(left):
		}
	}
}

// drainChanges reports whether a job has ended since the last call.
func (s *scheduler) drainChanges() bool {
	select {
	case <-s.queue.changed:
		s.polls.source.End()
		return true
	default:
		return false
	}
}

func (s *scheduler) declineOffers() { s.queue.change(func() { s.queue.answer(s.queue.takeOffers()) }) }

// situation needs the lock of the queue. held is the result of refusal.Tracker.Held.
func (s *scheduler) situation(held map[string]time.Duration) situation {
	q := s.queue
	seen := situation{cfg: &s.cfg, now: time.Now(), claimTook: time.Duration(s.claimTook.Load()), total: q.slots.total, kinds: make([]kindState, len(s.kinds))}
	for i, k := range s.kinds {
		state := &seen.kinds[i]
		*state = kindState{kind: k, kindSlots: q.slots.kinds[k.index], held: k.name != "" && held[k.name] > 0}
		for _, p := range k.pacers {
			state.backlogs = append(state.backlogs, p.backlog(k, q.paced, seen.now))
		}
		state.prefetches = seen.prefetches(state)
		state.probing = state.prefetches && s.refusals.Paced(k.name)
	}
	seen.summarize()
	return seen
}

// endWaitsForRefunds lets the kinds ask again whose limits have got something back.
func (s *scheduler) endWaitsForRefunds() {
	start, cost := s.startReturned.Swap(false), s.adjustments.refunded.Swap(false)
	for _, k := range s.kinds {
		if start && len(k.limits.Rates) > 0 || cost && k.charged() {
			k.notBefore = time.Time{}
		}
	}
}

// unrecorded implements store.TakeParams.Unrecorded.
func (s *scheduler) unrecorded() (tasks []*store.Task) {
	s.queue.each(func(j *job) {
		if j.stage != resting {
			tasks = append(tasks, j.Task)
		}
	})
	return tasks
}

// launch implements startQueue.launch.
func (s *scheduler) launch(ctx context.Context, j *job) {
	var own context.Context
	own, j.cancel = context.WithCancelCause(s.claiming)
	s.jobs.Go(func() {
		defer j.cancel(nil)
		s.work(ctx, own, j)
	})
}

// isOrdinary reports whether the next claim can record an outcome: a success, or a delayed retry that affects no other task.
func (s *scheduler) isOrdinary(o store.Outcome) bool {
	affectsOthers := o.Hold > 0 || o.GroupHold > 0 || o.KeepSlot > 0 || o.Deferred || o.Interrupted || o.Unstarted
	retry := o.State == store.Waiting && max(o.Due, s.features.RetryDelay) > 0 && !affectsOthers
	return s.cfg.Every == 0 && (o.State == store.Published || retry)
}

// work runs or releases a job, records its outcome, and removes it from the count. own is the parent of its handler's context.
func (s *scheduler) work(ctx, own context.Context, j *job) {
	q, began := s.queue, time.Now()
	o, took := s.attempt(ctx, own, j)
	s.usage.ended(j, took, time.Duration(s.claimTook.Load()))
	if offers := q.ended(j, o, took, s.isOrdinary(o)); offers != nil {
		<-offers.answered
	}
	if j.outcome.Recorded {
		s.report(j, o, began)
		return
	}
	if s.end(ctx, j, o) && took > 0 && o.State != store.Pending {
		s.report(j, o, began)
	}
	if o.Unstarted {
		s.startReturned.Store(true)
	}
	if s.cfg.Every > 0 && !o.Unstarted && q.leave(j, resting) {
		pause(ctx, s.cfg.Every)
	}
	q.leave(j, unclaimed)
}
