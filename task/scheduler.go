package task

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxQueuedEvents limits the buffer between running tasks and the scheduler.
const maxQueuedEvents = 4096

// scheduler claims tasks for its queue, and counts the claims, during one call of Run. Other goroutines
// use only events, queue and heldGroups.
type scheduler struct {
	*Worker
	kinds  []*kind // in the order in which they are asked for a task
	events chan jobEvent
	polls  *idlePolls
	queue  *startQueue

	heldGroups heldGroups
	// claiming outlasts the context of Run. A claim that is canceled can still commit, and its tasks would count as crashed.
	claiming context.Context

	// busy is the number of claims, and the sum of kind.busy. A task counts from its claim
	// until it is settled and Config.Every has passed, except while its success is in offers. A claim
	// takes one task less for each offer that it does not record, so busy stays within Config.Concurrency
	// plus Config.Prefetch, unless a trigger silently ignores the update of a success.
	busy int

	inherited int // the part of busy that replaced workers run; see countReplaced

	working   int            // tasks that have not been settled
	held      map[string]int // the same, by type
	suspects  suspects
	costLater time.Time // like kind.later, for all charged kinds

	batching bool // Config.Tasks accepts a batch
	batch    store.TaskBatch

	prefetches bool // some kind can claim ahead
	exchanging bool // claims record successes
	offers     []*offer
	claimTook  time.Duration // the duration of the last claim
}

// job is a claimed task.
type job struct {
	*store.Task
	*kind
	solo      *soloStart // nil unless it runs alone
	admitted  bool       // it counts in suspects.admitted
	deferred  bool       // it is released, because it cannot run beside another suspect
	unwanted  bool       // the task is released instead of run
	exchanged bool       // a claim has recorded its success, and has freed its slot
	unstarted bool       // see store.Outcome; set before the task is settled
	returned  bool       // its handler has ended
	cohort    *cohort

	claimed time.Time
	probe   bool          // it was claimed to test whether an outage has ended
	ahead   bool          // it can wait for a slot
	hasSlot bool          // guarded by the queue's mutex
	stale   bool          // it is released, because it has not got a slot in time
	took    time.Duration // by its handler; 0 if none has run
}

// jobEvent reports that a task was settled, that its slot is free, or both; or that it has succeeded.
type jobEvent struct {
	*job
	settled, freed bool
	offer          *offer
}

func newScheduler(ctx context.Context, w *Worker) *scheduler {
	s := &scheduler{Worker: w, held: map[string]int{}, polls: newIdlePolls(ctx, w), events: make(chan jobEvent, 2*min(w.cfg.Concurrency+w.cfg.Prefetch, maxQueuedEvents))}
	s.queue = newStartQueue(w.cfg.Concurrency, func(jobs ...*job) { s.launch(ctx, jobs) }, func() func(*job) bool { return s.unwanted(ctx) })
	s.batch.Unrecorded, s.batch.Singly = w.active.list, w.refusals.Paced
	if b, ok := w.cfg.Tasks.(store.TaskBatcher); ok {
		s.batching = b.AcceptsBatch(w.cfg.Tasks)
	}
	if x, ok := w.cfg.Tasks.(store.TaskExchanger); ok && s.batching && w.cfg.Every == 0 {
		s.exchanging = x.AcceptsSuccesses(w.cfg.Tasks)
	}
	if w.cfg.Prefetch > 0 && !s.exchanging {
		w.cfg.Logger.Warn("Prefetch has no effect, because Config.Tasks is not a store.TaskExchanger")
	}
	pacers := s.pacersOf()
	for _, k := range w.kinds {
		k.pacers = pacers(&k)
		k.lookahead.allowed = w.cfg.Prefetch > 0 && s.exchanging && !k.limited()
		s.prefetches = s.prefetches || k.lookahead.allowed
		s.kinds = append(s.kinds, &k)
	}
	slices.SortFunc(s.kinds, func(a, b *kind) int { return b.Priority - a.Priority })
	return s
}

func (s *scheduler) run(ctx context.Context) {
	claiming, _, release := s.withGrace(ctx)
	defer release()
	s.claiming = claiming
	s.waiting.Store(s.queue)
	defer context.AfterFunc(ctx, s.queue.review)()
	s.publishHolding(&holding{claiming: true})
	defer s.publishHolding(nil)
	stop := ctx.Done()
	poll := time.NewTimer(0)
	defer poll.Stop()
	for stopping := false; !stopping || s.busy > s.inherited || s.working > 0; s.suspects.startIfAlone(s.working) {
		if stopping {
			s.publishRemaining()
		}
		select {
		case <-stop:
			stop, stopping = nil, true
			continue
		case e := <-s.events:
			s.polls.source.End()
			if !s.apply(e) {
				s.running.Store(int64(s.working))
				continue
			}
		case <-poll.C:
		case <-s.polls.silenceEnded:
			s.polls.silenceEnded = nil
		case <-s.wake:
			s.polls.woken = true
			s.polls.source.End()
		}
		poll.Reset(s.fillSlots(ctx))
		s.publishSlots()
	}
}

// apply records an event, and reports whether it can allow another task to start.
func (s *scheduler) apply(e jobEvent) bool {
	if !e.returned {
		e.returned = true
		e.cohort.running--
		e.lookahead.record(e.job)
		s.usage.ended(e.job, s.claimTook)
	}
	if e.offer != nil {
		return s.accept(e.offer)
	}
	if e.freed {
		s.busy--
		e.busy--
	}
	if e.settled && e.unstarted {
		s.retryRates()
	}
	if e.settled {
		s.working--
		if s.held[e.Task.Type]--; s.held[e.Task.Type] == 0 {
			delete(s.held, e.Task.Type)
		}
		s.heldGroups.remove(e.job)
		if s.suspects.settled(e.job) {
			return true
		}
	}
	return e.freed
}

// fillSlots claims tasks until the worker can hold no more, or none is due. It returns when to try again.
func (s *scheduler) fillSlots(ctx context.Context) time.Duration {
	defer s.answerOffers()
	for {
		s.collectEvents()
		s.gather()
		if d := s.suspects.claimPause(); d > 0 {
			return d
		}
		if !s.countReplaced() || !s.prefetches && s.busy >= s.cfg.Concurrency || ctx.Err() != nil || s.paused.Load() {
			return s.cfg.Poll
		}
		if wait, claimed := s.claim(ctx); !claimed {
			return wait
		}
	}
}

// collectEvents applies the events of all tasks that are about to end, so that one claim fills their slots.
func (s *scheduler) collectEvents() {
	for runtime.Gosched(); len(s.events) > 0; runtime.Gosched() {
		for len(s.events) > 0 {
			s.apply(<-s.events)
		}
	}
}

// enqueue adds the tasks of one claim to the queue.
func (s *scheduler) enqueue(jobs []*job) {
	if len(jobs) == 0 {
		return
	}
	for _, j := range jobs {
		s.busy++
		s.working++
		s.held[j.Task.Type]++
		j.busy++
		if !j.unwanted {
			s.suspects.admit(j)
		}
	}
	k := jobs[0].kind
	s.usage.claimed()
	s.queue.add(jobs)
	s.publishRates(k)
}

// launch runs some tasks together, so that their outcomes can share a transaction too. Any goroutine can call it.
func (s *scheduler) launch(ctx context.Context, jobs []*job) {
	together := &cohort{running: len(jobs)}
	for _, j := range jobs {
		j.cohort = together
		go func() {
			s.work(ctx, j, func(o store.Outcome) bool { return s.ended(j, o) })
			pauses := s.cfg.Every > 0 && !j.unstarted
			s.events <- jobEvent{job: j, settled: true, freed: !pauses && !j.exchanged}
			if pauses {
				pause(ctx, s.cfg.Every)
				s.events <- jobEvent{job: j, freed: true}
			}
		}()
	}
}

// ended passes a task's slot to a waiting task, and reports whether a claim has recorded its outcome. The task's goroutine calls it.
func (s *scheduler) ended(j *job, o store.Outcome) (recorded bool) {
	if o.GroupHold > 0 {
		s.heldGroups.add(j)
	}
	if o.State != store.Published && j.took > 0 { // the handler can have caused a hold
		s.queue.review()
	}
	s.queue.leave(j, o.Unstarted)
	return o.State == store.Published && s.exchanging && s.offerSuccess(j, o)
}

// retryRates lets all kinds ask again, because a task has returned its start.
func (s *scheduler) retryRates() {
	s.rate.end()
	for _, k := range s.kinds {
		if len(k.rates) > 0 {
			k.later = time.Time{}
			k.reached.sharedRate.end()
		}
	}
}
