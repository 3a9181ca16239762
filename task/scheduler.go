package task

import (
	"cmp"
	"context"
	"maps"
	"runtime"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// claimAhead is how long before its start under Config.Rate a task is claimed.
	claimAhead = time.Second
	// maxQueuedEvents limits the buffer between running tasks and the scheduler.
	maxQueuedEvents = 4096
)

// scheduler claims a task for each free slot, during one call of Run. Only its own goroutine uses it.
type scheduler struct {
	*Worker
	kinds  []*kind // in the order in which they are asked for a task
	events chan jobEvent
	polls  *idlePolls
	// claiming outlasts the context of Run. A claim that is canceled can still commit, and its tasks would count as crashed.
	claiming context.Context

	// busy is the number of occupied slots, and the sum of kind.busy. A task occupies one from its claim
	// until it is settled and Config.Every has passed, except while its success is in offers. A claim
	// takes one task less for each offer that it does not record, so busy stays within Config.Concurrency,
	// unless a trigger silently ignores the update of a success.
	busy int

	working  int // tasks that have not been settled
	suspects suspects
	next     time.Time // the earliest start of the next task under Config.Rate

	batching  bool // Config.Tasks accepts a batch
	batch     store.TaskBatch
	batchKind *kind
	claimed   []*job // taken from the batch, and not yet started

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
}

// jobEvent reports that a task was settled, that its slot is free, or both; or that it has succeeded.
type jobEvent struct {
	*job
	settled, freed bool
	offer          *offer
}

func newScheduler(ctx context.Context, w *Worker) *scheduler {
	s := &scheduler{Worker: w, polls: newIdlePolls(ctx, w), events: make(chan jobEvent, 2*min(w.cfg.Concurrency, maxQueuedEvents))}
	s.batch.Unrecorded = w.active.list
	if b, ok := w.cfg.Tasks.(store.TaskBatcher); ok {
		s.batching = b.AcceptsBatch(w.cfg.Tasks)
	}
	if x, ok := w.cfg.Tasks.(store.TaskExchanger); ok && s.batching && w.cfg.Every == 0 {
		s.exchanging = x.AcceptsSuccesses(w.cfg.Tasks)
	}
	for _, k := range w.kinds {
		s.kinds = append(s.kinds, &k)
	}
	slices.SortFunc(s.kinds, func(a, b *kind) int { return b.Priority - a.Priority })
	return s
}

func (s *scheduler) run(ctx context.Context) {
	claiming, _, release := s.withGrace(ctx)
	defer release()
	s.claiming = claiming
	stop := ctx.Done()
	poll := time.NewTimer(0)
	defer poll.Stop()
	for stopping := false; !stopping || s.busy > 0 || s.working > 0; s.suspects.startIfAlone(s.working) {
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
	}
	if e.offer != nil {
		return s.accept(e.offer)
	}
	if e.freed {
		s.busy--
		e.busy--
	}
	if e.settled && e.unstarted {
		s.returnRates()
	}
	if e.settled {
		s.working--
		if s.suspects.settled(e.job) {
			return true
		}
	}
	return e.freed
}

// fillSlots starts tasks until no slot is free or none is due. It returns when to try again.
func (s *scheduler) fillSlots(ctx context.Context) time.Duration {
	wait := s.cfg.Poll
	for {
		if len(s.batch.Claimed) == 0 {
			s.startClaimed(ctx)
			s.collectEvents()
			s.gather()
		}
		if d := s.suspects.claimPause(); d > 0 {
			wait = d
			break
		}
		if s.busy >= s.cfg.Concurrency || ctx.Err() != nil || s.paused.Load() {
			break
		}
		var j *job
		if j, wait = s.claim(ctx); j == nil {
			break
		}
		s.suspects.admit(j)
		s.occupy(j)
	}
	s.answerOffers()
	for _, t := range s.batch.Claimed {
		s.occupy(&job{Task: t, kind: s.batchKind, unwanted: true})
	}
	s.batch.Claimed = nil
	s.startClaimed(ctx)
	return wait
}

// collectEvents applies the events of all tasks that are about to end, so that one claim fills their slots.
func (s *scheduler) collectEvents() {
	for runtime.Gosched(); len(s.events) > 0; runtime.Gosched() {
		for len(s.events) > 0 {
			s.apply(<-s.events)
		}
	}
}

func (s *scheduler) occupy(j *job) {
	s.busy++
	s.working++
	j.busy++
	s.claimed = append(s.claimed, j)
}

// startClaimed starts the tasks of a batch together, so that their outcomes can share a transaction too.
func (s *scheduler) startClaimed(ctx context.Context) {
	together := &cohort{running: len(s.claimed)}
	for _, j := range s.claimed {
		j.cohort = together
		go func() {
			s.work(ctx, j, func(o store.Outcome) bool { return s.exchanging && s.offerSuccess(j, o) })
			pauses := s.cfg.Every > 0 && !j.unstarted
			s.events <- jobEvent{job: j, settled: true, freed: !pauses && !j.exchanged}
			if pauses {
				pause(ctx, s.cfg.Every)
				s.events <- jobEvent{job: j, freed: true}
			}
		}()
	}
	s.claimed = nil
}

// claim returns the next task, or when to try again.
func (s *scheduler) claim(ctx context.Context) (*job, time.Duration) {
	s.polls.beginRound()
	wait := s.polls.interval
	if d := time.Until(s.next.Add(-claimAhead)); d > 0 {
		s.rate.delayedUntil(s.next)
		return nil, d
	}
	held := s.refusals.Held()
	for _, d := range held {
		wait = min(wait, d)
	}
	for i, k := range s.kinds {
		if ctx.Err() != nil {
			break
		}
		if !k.canStart(held) || len(s.batch.Claimed) > 0 && k != s.batchKind {
			continue
		}
		if d := time.Until(k.later); d > 0 {
			wait = min(wait, d)
			continue
		}
		if s.givesWay(k) {
			wait = 0
			continue
		}
		s.batch.Size, s.batch.Singly, s.batchKind = s.batchSize(i), s.refusals.Paced, k
		s.batch.NoRecovery = s.suspects.exclusive()
		s.batch.Forecast = s.polls.forecastFor(k)
		t, later, err := s.take(k, held) //nolint:contextcheck // see scheduler.claiming
		s.logAvailability(ctx, k, err)
		recorded := s.answerOffers()
		if len(k.rates) > 0 && t != nil {
			k.reached.sharedRate.delayedUntil(t.Start)
		} else if len(k.rates) > 0 && later > 0 {
			k.reached.sharedRate.delayedUntil(time.Now().Add(later))
		}
		switch {
		case err != nil: // it may concern only this type
			k.later, wait = time.Now().Add(s.cfg.Poll), min(wait, s.cfg.Poll)
		case t == nil && later > 0:
			k.later = time.Now().Add(later)
			wait = min(wait, later)
		case t == nil && recorded:
			k.idleAt, wait = time.Now(), min(wait, s.polls.foundNothing(k))
		case t != nil:
			k.idleAt = time.Time{}
			s.endTurn(i)
			s.refusals.Claimed(t.Type)
			s.applyRate(t)
			t.MaxAttempts = cmp.Or(t.MaxAttempts, k.MaxAttempts)
			return &job{Task: t, kind: k}, wait
		}
		if !recorded { // fewer slots are free than were assumed
			return nil, 0
		}
	}
	return nil, wait
}

func (k *kind) canStart(held map[string]time.Duration) bool {
	return k.busy < k.Concurrency && (k.name == "" || held[k.name] == 0)
}

func (s *scheduler) take(k *kind, held map[string]time.Duration) (*store.Task, time.Duration, error) {
	p := store.TakeParams{Type: k.name, Rates: k.rates, Batch: &s.batch, GroupLimit: k.GroupConcurrency, MaxAttempts: k.MaxAttempts}
	if len(held) > 0 {
		p.Except = slices.Sorted(maps.Keys(held))
	}
	for _, higher := range s.kinds {
		if s.cfg.SharedRate > 0 && higher.Priority > k.Priority && higher.canStart(held) && !higher.away {
			p.YieldTo = append(p.YieldTo, store.TakeParams{Type: higher.name, Rates: higher.rates[1:], GroupLimit: higher.GroupConcurrency})
		}
	}
	ctx := s.claiming
	if len(s.batch.Claimed) == 0 { // otherwise the call needs no database
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		defer func(began time.Time) {
			if s.batch.Forecast == nil || len(s.batch.Successes) > 0 { // otherwise there may have been no claim
				s.claimTook = time.Since(began)
			}
		}(time.Now())
	}
	return s.cfg.Tasks.Take(ctx, p)
}

// batchSize returns how many tasks of the kind at index i can start now. It leaves a share of the
// slots to each kind of the same priority whose turn follows.
func (s *scheduler) batchSize(i int) int {
	k, sharing := s.kinds[i], 1
	if !s.batching || s.cfg.Rate > 0 {
		return 1
	}
	for i+sharing < len(s.kinds) && s.kinds[i+sharing].Priority == k.Priority {
		sharing++
	}
	return min(s.cfg.Concurrency-s.busy, k.Concurrency-k.busy, max(1, s.cfg.Concurrency/sharing))
}

// applyRate delays the start of a task as Config.Rate requires.
func (s *scheduler) applyRate(t *store.Task) {
	if s.cfg.Rate == 0 {
		return
	}
	if t.Start.Before(s.next) {
		t.Start = s.next
		s.rate.delayedUntil(s.next)
	}
	s.next = time.Now().Add(max(0, time.Until(t.Start)) + each(s.cfg.Rate))
}

// returnRates frees the start that a task has not used. The store has done that for the shared rates.
func (s *scheduler) returnRates() {
	if s.cfg.Rate > 0 {
		s.next = s.next.Add(-each(s.cfg.Rate))
		s.rate.end()
	}
	for _, k := range s.kinds {
		if len(k.rates) > 0 {
			k.later = time.Time{}
			k.reached.sharedRate.end()
		}
	}
}

// endTurn moves the kind at index i behind the others of its priority.
func (s *scheduler) endTurn(i int) {
	for ; i+1 < len(s.kinds) && s.kinds[i+1].Priority == s.kinds[i].Priority; i++ {
		s.kinds[i], s.kinds[i+1] = s.kinds[i+1], s.kinds[i]
	}
}

// logAvailability logs when the claims of a kind begin to fail, and when they succeed again.
func (s *scheduler) logAvailability(ctx context.Context, k *kind, err error) {
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && !k.away:
		s.cfg.Logger.Warn("cannot claim tasks; retrying", "type", k.name, "error", err)
	case err == nil && k.away:
		s.cfg.Logger.Info("task claiming resumed", "type", k.name)
	}
	k.away = err != nil
}
