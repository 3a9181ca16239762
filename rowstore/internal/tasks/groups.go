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
	held     map[string]time.Duration // by state.GroupName
}

func (s freeSlots) of(group string) int {
	switch group = state.GroupOf(group); {
	case group != "" && s.held[state.GroupName(s.taskType, group)] > 0:
		return 0
	case group == "" || s.limit == 0:
		return math.MaxInt
	}
	return s.limit - s.running[group]
}

func (s freeSlots) take(group string, n int) { s.running[state.GroupOf(group)] += n }

// read returns the free slots. With a limit, other workers cannot claim grouped tasks of the type until the
// transaction ends. A task whose claim has expired keeps its slot, and passes it to the claim that recovers it.
func (g groupSlots) read(t *state.Tx, taskType string, allowed filter) (s freeSlots, err error) {
	o := g.o
	s = freeSlots{taskType: taskType, limit: allowed.groupLimit, running: map[string]int{}}
	if s.limit > 0 {
		lock := rateLock{source: "groups of " + o.Source, name: taskType}
		if err := lock.queue(t); err != nil {
			return s, err
		}
		if err := lock.check(t); err != nil {
			return s, err
		}
		where, args := allowed.where(o.Mapping)
		err = t.Rows(func(r *sql.Rows) error {
			var group string
			var n int
			err := r.Scan(&group, &n)
			s.take(group, n)
			return err
		}, `select group_key, count(*) from `+o.ByStatus+` where `+o.Where.Claimed+where+` group by group_key`, args...)
	}
	if err == nil {
		s.held, err = o.GroupHolds.Read(t)
	}
	return s, err
}
