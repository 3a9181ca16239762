package task

import (
	"context"
	"slices"
	"time"
)

// replacedPoll is how often a worker counts the tasks of those that it replaces.
const replacedPoll = 20 * time.Millisecond

// remaining returns the number of a worker's unsettled jobs by type, and under the empty name their sum. It returns nil unless Run
// is running. While a worker claims, the numbers change too often to be used. Afterward they only fall, so a worker
// that replaces it and has counted them cannot exceed its concurrency.
func (w *Worker) remaining() (tasks map[string]int, claiming bool) {
	s := w.scheduler.Load()
	if s == nil {
		return nil, false
	}
	tasks, claiming = map[string]int{}, !s.stopping.Load()
	s.queue.each(func(j *job) {
		if j.stage == blocked || j.stage == resting {
			return
		}
		if tasks[""]++; j.Type != "" {
			tasks[j.Type]++
		}
	})
	return tasks, claiming
}

// followReplaced wakes the worker when one that it replaces stops claiming or frees a slot, until ctx ends.
func (w *Worker) followReplaced(ctx context.Context, old *Worker) {
	for previous := -1; ; {
		tasks, claiming := old.remaining()
		if tasks == nil || !claiming && tasks[""] != previous {
			previous = tasks[""]
			w.Wake()
		}
		if tasks == nil || !pause(ctx, replacedPoll) {
			return
		}
	}
}

// countReplaced makes the tasks of replaced workers occupy slots. It reports false while one of them still claims.
func (s *scheduler) countReplaced() (mayClaim bool) {
	if len(s.replaced) == 0 {
		return true
	}
	mayClaim = true
	counts := make([]int, len(s.kinds))
	s.replaced = slices.DeleteFunc(s.replaced, func(old *Worker) bool {
		tasks, claiming := old.remaining()
		for _, k := range s.kinds {
			counts[k.index] += tasks[k.name]
		}
		mayClaim = mayClaim && !claiming
		return tasks == nil
	})
	s.queue.change(func() {
		for _, k := range s.kinds {
			s.queue.slots.add(k, inherited, counts[k.index]-s.queue.slots.kinds[k.index].count[inherited])
		}
	})
	return mayClaim
}
