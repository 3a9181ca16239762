package task

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// canPrefetch excludes the kinds with limits, because these would count a task that only waits for a slot.
func (k *kind) canPrefetch(cfg *Config) bool {
	return cfg.Prefetch > 0 && len(k.pacers) == 0 && !k.countsClaims()
}

// prefetches reports whether the tasks of a kind are now claimed before they have slots; see Config.Prefetch. The worker must know
// that they will start soon: the handlers of the kind are fast, and no replaced worker occupies slots for an unknown time.
func (s *situation) prefetches(k *kindState) bool {
	return k.canPrefetch(s.cfg) && s.total[inherited] == 0 && k.took > 0 && k.took < maxSlotWait && !s.now.Before(k.prefetchAt)
}

// canWait reports whether a task can wait for a slot. A crash meanwhile must not use its last attempt, and a release
// must not erase the evidence of an earlier crash.
func (k *kind) canWait(t *store.Task) bool {
	return !suspect(t) && t.Attempts < cmp.Or(t.MaxAttempts, k.MaxAttempts)
}

// admit returns the store.TypeParams.Admit of a claim. It refuses a task that cannot wait, unless a slot is free for it.
// The kind then stops prefetching for a moment, so that the task gets its turn.
func (k *kind) admit(freeSlots int) func(int, *store.Task) bool {
	return func(index int, t *store.Task) bool {
		if k.canWait(t) {
			return true
		}
		k.prefetchAt = time.Now().Add(maxSlotWait)
		return index < freeSlots
	}
}
