package task

import (
	"context"
	"slices"
)

// holding is what a running worker publishes for the workers that replace it; see Config.Replaces.
// While it claims, its tasks change too often to be shared, so its successors wait. Afterward their
// number only falls, so a successor that has counted them cannot exceed its concurrency.
type holding struct {
	claiming bool
	tasks    map[string]int // by type
	outdated chan struct{}  // closed when the worker has published another
}

// publishHolding replaces the worker's holding. h is nil at the end of Run.
func (w *Worker) publishHolding(h *holding) {
	if h != nil {
		h.outdated = make(chan struct{})
	}
	if previous := w.holding.Swap(h); previous != nil {
		close(previous.outdated)
	}
}

// followReplaced wakes the worker when one that it replaces frees a slot, until ctx ends.
func (w *Worker) followReplaced(ctx context.Context, old *Worker) {
	for ctx.Err() == nil {
		h := old.holding.Load()
		if w.Wake(); h == nil {
			return
		}
		select {
		case <-h.outdated:
		case <-ctx.Done():
		}
	}
}

// publishRemaining tells the successors of a stopping scheduler which tasks it still has, and reports whether it has any job.
func (s *scheduler) publishRemaining() (found bool) {
	s.publishHolding(&holding{tasks: s.queue.remaining()})
	s.queue.each(func(*job) { found = true })
	return found
}

// remaining returns the number of unsettled jobs by type.
func (q *startQueue) remaining() map[string]int {
	tasks := map[string]int{}
	q.each(func(j *job) {
		if j.stage != blocked && j.stage != resting {
			tasks[j.Type]++
		}
	})
	return tasks
}

// countReplaced makes the tasks of replaced workers occupy slots. It reports false while one of them still claims.
func (s *scheduler) countReplaced() (mayClaim bool) {
	if len(s.cfg.Replaces) == 0 {
		return true
	}
	mayClaim = true
	tasks := map[string]int{}
	s.cfg.Replaces = slices.DeleteFunc(s.cfg.Replaces, func(old *Worker) bool {
		h := old.holding.Load()
		if h == nil {
			return true
		}
		mayClaim = mayClaim && !h.claiming
		for taskType, n := range h.tasks {
			if tasks[""] += n; taskType != "" { // the empty name stands for every type
				tasks[taskType] += n
			}
		}
		return false
	})
	s.queue.change(func() {
		for _, k := range s.kinds {
			s.queue.slots.add(k, inherited, tasks[k.name]-s.queue.slots.kinds[k.index].count[inherited])
		}
	})
	return mayClaim
}
