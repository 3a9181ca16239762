package task

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// setLimits gives a kind the limits that its claims pass to the store. The worker's precede the type's.
func (k *kind) setLimits(cfg *Config) error {
	if cfg.SharedRate > 0 {
		k.rates = append(k.rates, store.Rate{Name: cfg.Name, Every: each(cfg.SharedRate)})
	}
	if k.SharedRate > 0 {
		k.rates = append(k.rates, store.Rate{Name: k.name, Every: each(k.SharedRate)})
	}
	if cfg.SharedConcurrency > 0 {
		k.sharedSlots = append(k.sharedSlots, store.TaskConcurrency{Name: cfg.Name, Types: slices.Sorted(maps.Keys(cfg.Types)), Limit: cfg.SharedConcurrency})
	}
	if k.SharedConcurrency > 0 {
		k.sharedSlots = append(k.sharedSlots, store.TaskConcurrency{Name: k.name, Types: []string{k.name}, Limit: k.SharedConcurrency})
	}
	charge, err := cfg.Cost.chargeOf(k.CostEstimate)
	if err != nil {
		return err
	}
	k.cost = store.Rate{Name: cfg.Name, Every: charge, PerSecond: cfg.Cost.Rate}
	return k.checkStore(cfg.Tasks)
}

// checkStore refuses the limits that a store would ignore.
func (k *kind) checkStore(tasks store.Tasks) error {
	if grouper, ok := tasks.(store.TaskGrouper); !ok || !grouper.StoresGroups() {
		const needsGroups = " requires the table outbox_tasks, because other tables store no groups"
		switch {
		case k.GroupConcurrency > 0:
			return errors.New("GroupConcurrency" + needsGroups)
		case k.GroupRate > 0:
			return errors.New("GroupRate" + needsGroups)
		}
	}
	limiter, ok := tasks.(store.TaskLimiter)
	for limit, used := range map[store.TaskLimit]bool{store.LimitConcurrency: len(k.sharedSlots) > 0, store.LimitGroupEvery: k.GroupRate > 0, store.LimitCost: k.charged()} {
		if used && (!ok || !limiter.Enforces(limit)) {
			return fmt.Errorf("%T cannot enforce %s; see store.TaskLimiter", tasks, storeLimits[limit])
		}
	}
	return nil
}

// storeLimits has the settings from which the limits of a store.TaskLimiter come.
var storeLimits = map[store.TaskLimit]Limit{store.LimitConcurrency: LimitSharedConcurrency, store.LimitGroupEvery: LimitGroupRate, store.LimitCost: LimitCost}

func (k *kind) charged() bool { return k.cost.Every > 0 }

// limited reports whether a limit other than the slots of this worker applies to a kind.
func (k *kind) limited() bool {
	return len(k.pacers)+len(k.sharedSlots) > 0 || k.GroupConcurrency > 0 || k.GroupRate > 0 || k.charged()
}

// takeParams returns the type and the limits of a kind.
func (k *kind) takeParams() store.TakeParams {
	p := store.TakeParams{Type: k.name, Rates: k.rates, Concurrency: k.sharedSlots, Cost: k.cost, GroupLimit: k.GroupConcurrency}
	if k.GroupRate > 0 {
		p.GroupEvery = each(k.GroupRate)
	}
	return p
}

// yieldTo returns the entry of store.TakeParams.YieldTo for a higher kind, unless k shares no limit with it.
func (w *Worker) yieldTo(k, higher *kind) (p store.TakeParams, shares bool) {
	p = higher.takeParams()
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
