package query

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// queueKey identifies a store.TaskQueue.
type queueKey struct {
	taskType, group string
	priority        int
	rest            bool
}

func newQueueKey(taskType, group string, priority int) queueKey {
	return queueKey{taskType: taskType, group: state.GroupOf(group), priority: priority}
}

// queueCounts has the number of due tasks in each queue.
type queueCounts map[queueKey]store.Count

func (q queueCounts) add(key queueKey, n int64) { q[key] = q[key].Add(store.Count{N: n}) }

func (q queueCounts) total() (sum store.Count) {
	for _, n := range q {
		sum = sum.Add(n)
	}
	return sum
}

// listQueues returns the value of DestinationStatus.Queues. The rows of an adopted table that were
// not examined can have any type, unless the mapping has only one.
func (c *counter) listQueues() (queues []store.TaskQueue) {
	o := c.snap.o
	for key, n := range c.queues {
		switch {
		case o.NativeTasks:
		case o.Type == "" || strings.HasPrefix(o.Type, "="):
			n = c.total.Pending
		default:
			n.Estimate = c.total.Pending.Estimate
		}
		if n.N > 0 {
			queues = append(queues, store.TaskQueue{Type: key.taskType, Group: key.group, Priority: key.priority, Rest: key.rest, Tasks: n})
		}
	}
	slices.SortFunc(queues, func(a, b store.TaskQueue) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Tasks.N, b.Tasks.N))
	})
	return queues
}
