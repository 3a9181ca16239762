package task

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// With manySlots, tasks start in so quick a succession that their order within a claim cannot be observed.
const manySlots = 64

// kind is an entry of Config.Types, or Config.Do.
type kind struct {
	// New sets these fields, which then never change.
	Type
	name   string           // empty for Config.Do
	limits store.TypeParams // the type and its shared limits, with which each claim begins
	// ofFailures reports that the kind runs failure tasks. They do not call the provider, so the worker's rates, cost and
	// shared concurrency do not apply to them.
	ofFailures bool
	timedOut   error // the cause with which Timeout ends a context

	// Each run has its own copy of the kind, and sets these fields once.
	index  int // in slots.kinds
	pacers []*pacer

	// These fields have what the last claim has shown. Only the scheduler's goroutine uses them.
	notBefore  time.Time // a claim before this time would be empty, because of a rate, a cost or an error
	postponed  Wait      // the reason for notBefore
	delayedBy  Wait      // the rate that has delayed the start of its latest task, if any
	limited    reachedLimit
	idleAt     time.Time // when a claim or forecast last found nothing; zero if the last claim found a task
	alone      bool      // the last claim has returned an error, so the next one has no other kind
	failing    bool      // the last claim has returned an error, although it had no other kind
	prefetchAt time.Time // it does not prefetch before this time, because its next task cannot wait for a slot
	wait       Wait      // why its next task would not start; see scheduler.publishWaits
}

// setLimits gives a kind the limits that its claims pass to the store. The worker's precede the type's.
func (k *kind) setLimits(cfg *Config) error {
	p := &k.limits
	p.Type, p.GroupLimit, p.MaxAttempts = k.name, k.GroupConcurrency, k.MaxAttempts
	p.AnyOrder = min(k.Concurrency, cfg.Concurrency) >= manySlots
	if k.GroupRate > 0 {
		p.GroupEvery = each(k.GroupRate)
	}
	if cfg.SharedRate > 0 && !k.ofFailures {
		p.Rates = append(p.Rates, store.Rate{Name: cfg.Name, Every: each(cfg.SharedRate)})
	}
	if k.SharedRate > 0 {
		p.Rates = append(p.Rates, store.Rate{Name: k.name, Every: each(k.SharedRate)})
	}
	if cfg.SharedConcurrency > 0 && !k.ofFailures {
		p.Concurrency = append(p.Concurrency, store.TaskConcurrency{Name: cfg.Name, Types: slices.DeleteFunc(slices.Sorted(maps.Keys(cfg.Types)), cfg.isFailureType), Limit: cfg.SharedConcurrency})
	}
	if k.SharedConcurrency > 0 {
		p.Concurrency = append(p.Concurrency, store.TaskConcurrency{Name: k.name, Types: []string{k.name}, Limit: k.SharedConcurrency})
	}
	charge, err := cfg.Cost.chargeOf(k.CostEstimate)
	if err != nil {
		return err
	}
	if !k.ofFailures {
		p.Cost = store.Rate{Name: cfg.Name, Every: charge, PerSecond: cfg.Cost.Rate}
	}
	const needsGroups = " requires the table outbox_tasks, because other tables store no groups"
	switch native := cfg.Tasks.Features().Native; {
	case !native && k.GroupConcurrency > 0:
		return errors.New("GroupConcurrency" + needsGroups)
	case !native && k.GroupRate > 0:
		return errors.New("GroupRate" + needsGroups)
	}
	return nil
}

func (k *kind) charged() bool { return k.limits.Cost.Every > 0 }

// countsClaims reports whether a kind has a shared limit other than a rate. Such a limit counts a task from its claim.
func (k *kind) countsClaims() bool {
	return len(k.limits.Concurrency) > 0 || k.GroupConcurrency > 0 || k.GroupRate > 0 || k.charged()
}

// yieldTo returns the entry of store.TypeParams.YieldTo for a higher kind, unless k shares no limit with it.
func (w *Worker) yieldTo(k, higher *kind) (p store.TypeParams, shares bool) {
	if p = higher.limits; k.ofFailures || higher.ofFailures {
		return p, false
	}
	if w.cfg.SharedRate > 0 {
		p.Rates, shares = p.Rates[1:], true
	}
	if w.cfg.SharedConcurrency > 0 {
		p.Concurrency, shares = p.Concurrency[1:], true
	}
	if k.charged() && higher.charged() {
		p.Cost, shares = store.Rate{}, true
	}
	return p, shares
}
