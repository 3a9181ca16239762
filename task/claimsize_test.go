package task

import (
	"testing"
	"time"
)

func TestClaimSize(t *testing.T) {
	now, tenth := time.Now(), &pacer{every: 100 * time.Millisecond, shared: true}
	for name, c := range map[string]struct {
		change func(s *situation, k *kindState)
		want   int
	}{
		"all free slots":                     {func(*situation, *kindState) {}, 6},
		"the rest of the type's concurrency": {func(_ *situation, k *kindState) { k.Concurrency = 7 }, 3},
		"one window of a rate":               {func(_ *situation, k *kindState) { k.backlogs = []backlog{{pacer: tenth}} }, 2},
		"nothing while enough tasks wait": {func(_ *situation, k *kindState) {
			k.backlogs = []backlog{{pacer: tenth, tasks: 2, needed: 200 * time.Millisecond}}
		}, 0},
		"nothing while the type is held":       {func(_ *situation, k *kindState) { k.held = true }, 0},
		"nothing before the store's wait ends": {func(_ *situation, k *kindState) { k.notBefore = now.Add(1) }, 0},
		"an unrecorded outcome counts":         {func(s *situation, _ *kindState) { s.total[recording], s.kinds[1].count[recording] = 4, 4 }, 2},
		"a success that it records does not":   {func(s *situation, _ *kindState) { s.total[offered], s.kinds[1].count[offered] = 4, 4 }, 6},
		"a blocked outcome does not":           {func(s *situation, _ *kindState) { s.total[blocked], s.kinds[1].count[blocked] = 4, 4 }, 6},
		"prefetch adds to the slots": {func(s *situation, k *kindState) {
			s.cfg.Prefetch, k.prefetches, k.took, k.Priority = 20, true, time.Millisecond, 1
		}, 26},
	} {
		s := situation{cfg: &Config{Concurrency: 10}, now: now, total: census{running: 4}, kinds: []kindState{
			{kind: &kind{Type: Type{Concurrency: 10}}, kindSlots: kindSlots{count: census{running: 4}}},
			{kind: &kind{Type: Type{Concurrency: 10}}},
		}}
		c.change(&s, &s.kinds[0])
		s.summarize()
		if plan := s.claimSize(&s.kinds[0], nil); min(plan.size.tasks, plan.room.tasks) != c.want {
			t.Errorf("%s: got %+v, want a size of %d", name, plan, c.want)
		}
	}
}
