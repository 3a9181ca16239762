package tasks

import (
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// runningTasks has the tasks that occupy the slots of a limit. Lock the limit first. In outbox_tasks, a task whose
// claim has expired keeps its slot, and passes it to the claim that recovers it. An adopted table may never recover it.
type runningTasks struct {
	*runningQuery
	types []string // empty: all
}

type runningTask struct {
	id              mapping.SortKey // see mapping.Keys.IDKey
	taskType, group string          // only in outbox_tasks
	fence           sql.NullString
	expired         bool
}

// runningQuery reads the running tasks of some types. In outbox_tasks, all limits of a round trip
// share one, because the query for each type would read the running tasks of all.
type runningQuery struct {
	queued
	types    []string
	allTypes bool
	tasks    []runningTask
}

// queueRunning reads the running tasks of some types, or of all, with the next round trip.
func queueRunning(t *claimTx, types []string) runningTasks {
	type key struct{ round int }
	create := func() *runningQuery {
		q := &runningQuery{queued: queued{t.rounds}}
		t.afterLocks(func() error { return q.send(t) })
		return q
	}
	var q *runningQuery
	if t.o.NativeTasks {
		q = sharedIn(t, key{t.rounds}, create)
	} else {
		q = create()
	}
	q.types = append(q.types, types...)
	q.allTypes = q.allTypes || len(types) == 0
	return runningTasks{q, types}
}

func (q *runningQuery) send(t *claimTx) error {
	m, native := t.o.Mapping, `task_type, group_key`
	if q.allTypes {
		q.types = nil
	}
	slices.Sort(q.types)
	where, args := ofTypes(m, slices.Compact(q.types))
	expired := m.Times.Compare(m.ClaimedAt, `<=`, -m.StuckAfter)
	if !m.NativeTasks {
		native = `'', ''`
		where += m.Where.Owned + ` and not (` + expired + `)`
	}
	var task runningTask
	scanner := m.Keys.Scanner()
	dest := scanner.Dest(&task.taskType, &task.group, &task.fence, &task.expired)
	return t.Queue(func(rows *sql.Rows) error {
		err := rows.Scan(dest...)
		task.id = m.Keys.IDKey(scanner.Key())
		q.tasks = append(q.tasks, task)
		return err
	}, `select `+m.Keys.Columns()+`, `+native+`, `+ownership{m: m}.fence()+`, case when `+expired+` then 1 else 0 end
		from `+m.ByStatus+` where `+claimedRange(m, m.Where)+where, args...)
}

// read returns the tasks, without the isolated ones and the outcomes that the transaction has written.
func (r runningTasks) read(t *claimTx) (tasks []runningTask, _ error) {
	if err := r.wait(t); err != nil {
		return nil, err
	}
	ended := *sharedIn(t, "ended tasks", func() *map[mapping.SortKey]bool {
		ended := map[mapping.SortKey]bool{}
		for _, key := range append(keysOf(t.recorded), t.isolated...) {
			ended[t.o.Keys.IDKey(key)] = true
		}
		return &ended
	})
	for _, task := range r.tasks {
		hasType := func(name string) bool { return sameType(name, task.taskType) }
		if (!t.o.NativeTasks || len(r.types) == 0 || slices.ContainsFunc(r.types, hasType)) && !ended[task.id] {
			tasks = append(tasks, task)
		}
	}
	return tasks, nil
}

// sameType reports whether a query for one name can return the other. MySQL ignores trailing spaces.
func sameType(a, b string) bool { return strings.TrimRight(a, " ") == strings.TrimRight(b, " ") }
