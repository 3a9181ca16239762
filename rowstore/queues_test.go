package rowstore_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// addGroup adds n due tasks to outbox_tasks. In group, which is SQL, c.i is a number from 1 to 500.
func (x idleTable) addGroup(t *testing.T, n int, taskType, group string, priority int) {
	t.Helper()
	x.exec(t, fmt.Sprintf(`insert into outbox_tasks (task_type, group_key, priority) with recursive c (i) as (select 1 union all select i + 1 from c where i < 500)
		select '%s', %s, %d from c, c d limit %d`, taskType, group, priority, n))
}

func wantQueues(t *testing.T, d store.DestinationStatus, want ...store.TaskQueue) {
	t.Helper()
	for _, w := range want {
		found := false
		for _, q := range d.Queues {
			if w.Tasks.Approximate && math.Abs(float64(q.Tasks.N)/float64(w.Tasks.N)-1) < 0.1 {
				q.Tasks.N = w.Tasks.N
			}
			found = found || q == w
		}
		if !found {
			t.Errorf("%+v is not among %+v", w, d.Queues[:min(len(d.Queues), 10)])
		}
	}
}

func TestLargeGroupHidesNoOtherWithinTheBoundOfReads(t *testing.T) {
	onIdleSources(t, append([]string{"SQLite"}, serverKinds...), `SQLite/outbox_tasks, Postgres/outbox_tasks, MySQL/outbox_tasks`, func(t *testing.T, x idleTable) {
		if x.sets == nil || !x.hasTasks() {
			return
		}
		x.addGroup(t, 60, "mail", `'first'`, 0) // a sample would inflate it
		x.addGroup(t, 5, "mail", `'first '`, 0)
		first := store.TaskQueue{Type: "mail", Group: "first", Tasks: store.Count{N: 65}}
		x.run(t, func(p idleProcess) { wantQueues(t, p.status(), first) })

		x.addGroup(t, 12_000, "mail", `'large'`, 0)
		x.run(t, func(p idleProcess) {
			wantQueues(t, p.status(), first, store.TaskQueue{Type: "mail", Group: "large", Tasks: store.Count{N: 12_000}})
		})

		x.addGroup(t, 108_000, "mail", `'large'`, 0)
		x.addGroup(t, 400, "mail", `'small'`, 0)
		x.addGroup(t, 7, "mail", `''`, -1)
		x.addGroup(t, 300, "sync", `'small'`, 2)
		check := func(p idleProcess) {
			wantQueues(t, p.status(), store.TaskQueue{Type: "mail", Group: "small", Tasks: store.Count{N: 400}},
				store.TaskQueue{Type: "mail", Group: "large", Tasks: store.Count{N: 120_000, Estimate: true, Approximate: true}},
				store.TaskQueue{Type: "mail", Priority: -1, Tasks: store.Count{N: 7}},
				store.TaskQueue{Type: "sync", Group: "small", Priority: 2, Tasks: store.Count{N: 300}})
		}
		switch x.dialect {
		case outrider.SQLite:
			x.run(t, check)
			return
		case outrider.Postgres:
			x.exec(t, `analyze`)
		}
		const bound = 130_000 // two lists of 10,000, a count of 100,000 and a sample of 10,000, which give only the total
		n := x.readsOf(t, check)
		if t.Logf("%d rows", n); n > bound {
			t.Errorf("the status has read %d rows", n)
		}
	})
}

func TestScheduledTasksHideNoRetriesOfAnotherType(t *testing.T) {
	x := idleSources["outbox_tasks"].create(t, "SQLite")
	x.insert(t, 10_500, "mail", "PENDING", x.inDays(7))
	x.insert(t, 3, "sync", "PENDING", x.inDays(1))
	x.exec(t, `update outbox_tasks set attempts = 1 where task_type = 'sync'`)
	x.run(t, func(p idleProcess) {
		if d := p.status(); d.Waiting.N != 3 || d.Scheduled.N != 10_000 {
			t.Errorf("%+v are waiting and %+v are scheduled", d.Waiting, d.Scheduled)
		}
	})
}
