package tasks

import (
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// groupLimits has the limits that apply to each group of a type. Either can be nil.
type groupLimits struct {
	slots *groupSlots
	rate  *groupRate
}

// groupLock keeps other workers from claiming grouped tasks of a type until the transaction ends. It is taken only
// once a search meets groups, so that it delays no other task.
type groupLock struct{ *rateLock }

func (groupLock) lock(*claimTx)                     {}
func (groupLock) narrow(*claimTx, *allowance) error { return nil }

// groupSlots limits the running tasks of each group.
type groupSlots struct {
	groupLock
	limit   int
	counted runningTasks
	running map[string]int
}

// queueCount locks the groups of the type, and then counts their running tasks.
func (l *groupSlots) queueCount(t *claimTx) {
	l.queue(t)
	l.counted = queueRunning(t, []string{l.name})
}

func (l *groupSlots) read(t *claimTx) error {
	tasks, err := l.counted.read(t)
	if err != nil {
		return err
	}
	l.running = map[string]int{}
	for _, task := range tasks {
		l.running[state.GroupOf(task.group)]++
	}
	return l.check(t)
}

func (l *groupSlots) room(group string) int { return max(0, l.limit-l.running[group]) }

func (l *groupSlots) reserve(t *claimTx, claims []*claim, _ []int64) error {
	for _, c := range claims {
		c.slot.limited = state.GroupOf(c.group) != ""
	}
	l.certify(t)
	return nil
}

// groupRooms has the number of tasks that each group of one type can start, under its hold and its limits.
type groupRooms struct {
	groupLimits
	taskType string
	held     *groupHolds
	except   []store.TaskGroup
	taken    map[string]bool // within one priority
}

// groupHolds has the holds of all groups, which a transaction reads once.
type groupHolds struct {
	queued
	remaining map[string]time.Duration // by state.GroupName
}

// queueRooms sends the queries for the groups of a type with the next round trip, unless it has done so before.
func queueRooms(t *claimTx, o *state.Outbox, allowed filter) *groupRooms {
	if r := t.rooms[allowed.onlyType]; r != nil {
		return r
	}
	r := &groupRooms{groupLimits: allowed.groups, taskType: allowed.onlyType, except: allowed.exceptGroups}
	r.held = sharedIn(t, "holds of groups", func() *groupHolds {
		holds := &groupHolds{queued: queued{t.rounds}}
		t.afterLocks(func() error { return o.GroupHolds.Queue(t.Tx, &holds.remaining) })
		return holds
	})
	if r.slots != nil {
		r.slots.queueCount(t)
	}
	t.rooms[allowed.onlyType] = r
	return r
}

// read waits for the results of queueRooms. The next search queues them again.
func (r *groupRooms) read(t *claimTx) error {
	delete(t.rooms, r.taskType)
	if err := r.held.wait(t); err != nil || r.slots == nil {
		return err
	}
	return r.slots.read(t)
}

// listed must be called for some groups before take.
func (r *groupRooms) listed(t *claimTx, groups []string) error {
	if r.rate == nil {
		return nil
	}
	return r.rate.read(t, groups)
}

// take returns the room of a group, which is then no longer free for other spellings of its name.
func (r *groupRooms) take(group string) int {
	room := math.MaxInt
	switch group = state.GroupOf(group); {
	case group == "":
		return room
	case r.taken[group], r.held.remaining[state.GroupName(r.taskType, group)] > 0, slices.Contains(r.except, store.TaskGroup{Type: r.taskType, Group: group}):
		return 0
	}
	if r.slots != nil {
		room = r.slots.room(group)
	}
	if r.rate != nil {
		room = min(room, r.rate.room(group))
	}
	r.taken[group] = room < math.MaxInt
	return room
}

// blocked returns how many groups without room a search can meet. If exact is false, it must leave further ones to the next claim.
func (r *groupRooms) blocked() (n int, exact bool) {
	if r.rate != nil {
		return maxWaitingGroups, false
	}
	n = len(r.held.remaining) + len(r.except)
	if r.slots != nil {
		for group := range r.slots.running {
			if r.slots.room(group) == 0 {
				n++
			}
		}
	}
	return n, true
}
