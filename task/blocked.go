package task

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// An application that cancels or replaces a running task locks its row until it commits, and the worker cannot record the
// outcome meanwhile. A transaction that cancels one customer's tasks in a loop would soon take every slot in this way.
// Such an outcome therefore gives up its slot, in this worker and under SharedConcurrency. It still counts toward its own
// group's limit, and a crash still repeats it, which is why the number is bounded.
const (
	// blockedAfter is how long an outcome waits for a lock before it gives up its slot.
	blockedAfter = 100 * time.Millisecond
	// maxBlocked is how many outcomes of a worker can wait without a slot. Further ones keep theirs.
	maxBlocked = 100
	// maxBlockedInGroup is the number of such outcomes at which the worker stops claiming the tasks of their
	// group, because the transaction would probably lock these too. A type with fewer slots stops at that number.
	maxBlockedInGroup = 10
)

// block implements store.Task.Blocked. A slot must also stay empty for Config.Every.
func (s *scheduler) block(j *job) {
	q := s.queue
	q.change(func() {
		if j.stage == recording && q.slots.total[blocked] < maxBlocked && time.Since(j.ended) >= max(blockedAfter, s.cfg.Every) {
			q.settle(j, blocked)
			signal(q.changed)
		}
	})
}

// blockedGroups returns the groups to leave out of a claim.
func (q *startQueue) blockedGroups() (groups []store.TaskGroup) {
	counts := map[store.TaskGroup]int{}
	q.each(func(j *job) {
		group := store.TaskGroup{Type: j.Type, Group: j.Group}
		if j.stage != blocked || j.Group == "" {
			return
		}
		if counts[group]++; counts[group] == min(maxBlockedInGroup, j.kind.Concurrency, q.slots.size) {
			groups = append(groups, group)
		}
	})
	return groups
}
