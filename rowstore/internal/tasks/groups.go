package tasks

import (
	"database/sql"
	"math"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// groupSlots applies the limits and holds of groups across all workers.
type groupSlots struct{ o *state.Outbox }

// freeSlots has the number of tasks that each group of one type can start.
type freeSlots struct {
	taskType string
	limit    int // 0: none
	running  map[string]int
	taken    map[string]int           // within one priority
	held     map[string]time.Duration // by state.GroupName
}

// take returns the free slots of a group, which are then no longer free for other spellings of its name.
func (s freeSlots) take(group string) int {
	switch group = state.GroupOf(group); {
	case group != "" && s.held[state.GroupName(s.taskType, group)] > 0:
		return 0
	case group == "" || s.limit == 0:
		return math.MaxInt
	}
	free := max(0, s.limit-s.running[group]-s.taken[group])
	s.taken[group] += free
	return free
}

// blocked returns at least the number of groups that are held or full.
func (s freeSlots) blocked() int {
	n := len(s.held)
	for _, running := range s.running {
		if running >= s.limit {
			n++
		}
	}
	return n
}

// slotQuery has the free slots of a type once its round trip has ended.
type slotQuery struct {
	queued
	free     freeSlots
	lock     rateLock
	recorded int // the length of claimTx.recorded when it was queued
}

// prefetch sends the queries of read with the next round trip. Without a pipeline, it does nothing.
func (g groupSlots) prefetch(t *claimTx, allowed filter) {
	if t.slots == nil {
		t.slots = map[string]*slotQuery{}
	}
	if t.Pipelined() && t.slots[allowed.onlyType] == nil {
		t.slots[allowed.onlyType] = g.queue(t, allowed)
	}
}

func (g groupSlots) queue(t *claimTx, allowed filter) *slotQuery {
	o := g.o
	q := &slotQuery{queued: queued{round: t.rounds}, free: freeSlots{taskType: allowed.onlyType, limit: allowed.groupLimit, running: map[string]int{}},
		lock: rateLock{source: "groups of " + o.Source, name: allowed.onlyType}, recorded: len(t.recorded)}
	if q.err = o.GroupHolds.Queue(t.Tx, &q.free.held); q.err != nil || allowed.groupLimit == 0 {
		return q
	}
	if q.err = q.lock.queue(t.Tx); q.err != nil {
		return q
	}
	where, args := allowed.where(o.Mapping)
	q.err = t.Queue(func(r *sql.Rows) error {
		var group string
		var n int
		err := r.Scan(&group, &n)
		q.free.running[state.GroupOf(group)] += n
		return err
	}, `select group_key, count(*) from `+o.ByStatus+` where `+o.Where.Claimed+where+` group by group_key`, args...)
	return q
}

// read returns the free slots. With a limit, other workers cannot claim grouped tasks of the type until the
// transaction ends. A task whose claim has expired keeps its slot, and passes it to the claim that recovers it.
func (g groupSlots) read(t *claimTx, allowed filter) (freeSlots, error) {
	q := t.slots[allowed.onlyType]
	if delete(t.slots, allowed.onlyType); q == nil {
		q = g.queue(t, allowed)
	}
	if err := q.wait(t); err != nil || allowed.groupLimit == 0 {
		return q.free, err
	}
	for _, c := range t.recorded[q.recorded:] { // they were counted as running
		if c.storedType == allowed.onlyType {
			q.free.running[state.GroupOf(c.group)]--
		}
	}
	return q.free, q.lock.check(t.Tx)
}
