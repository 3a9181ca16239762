package rowstore_test

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// waitingGroups is a worker whose groups all have tasks, and can start again in half an hour.
type waitingGroups struct {
	*database
	t       *testing.T
	queue   *rowstore.Tasks
	counter *faults.Counter // nil on SQLite
}

var hourlyGroups = onetype.Params{Type: "sync", GroupEvery: time.Hour}

// newWaitingGroups adds two tasks to each of the groups g1, g2 and so on.
func newWaitingGroups(t *testing.T, db *database, groups int) *waitingGroups {
	t.Helper()
	w, counted := &waitingGroups{database: db, t: t}, db
	if db.dialect != outrider.SQLite {
		address, err := url.Parse(db.dsn)
		noError(t, err)
		w.counter = faults.NewCounter(t, address.Host, db.dialect == outrider.MySQL)
		address.Host = w.counter.Addr()
		faults.Plaintext(address)
		counted = &database{dialect: db.dialect, dsn: address.String()}
	}
	w.queue = counted.tasks(t, rowstore.OutboxTasks, 0)
	for range 2 {
		db.exec(t, fmt.Sprintf(`insert into outbox_tasks (task_type, group_key) with recursive c (i) as (select 0 union all select i + 1 from c where i < 99)
			select 'sync', %s from (select 1 + c.i * 100 + d.i as n from c, c d) numbers where n <= %d`, db.byDialect(`'g' || n`, `concat('g', n)`, `'g' || n`), groups))
	}
	db.exec(t, fmt.Sprintf(`insert into outbox_task_rates (source, name, next_at) select distinct 'group rates of %s', %s, %d from outbox_tasks`,
		db.text(t, `select source from outbox_task_sources`), db.byDialect(`'sync' || chr(31) || group_key`, `concat('sync', x'1f', group_key)`, `'sync' || char(31) || group_key`),
		time.Now().Add(30*time.Minute).UnixMicro()))
	w.settle()
	return w
}

// settle claims until the store asks for a long wait.
func (w *waitingGroups) settle() {
	w.t.Helper()
	testkit.Until(w.t, "a long wait", func() bool {
		_, wait := expectLimited(w.t, w.queue, hourlyGroups, "", store.WaitGroupRate)
		return wait > time.Minute
	})
}

// poll claims once, and again if the store asks for a short wait, as it does while its survey rests.
func (w *waitingGroups) poll() []*store.Task {
	w.t.Helper()
	tasks, wait := claimRated(w.t, w.queue, hourlyGroups, 10)
	if len(tasks) == 0 && wait <= time.Second {
		time.Sleep(wait)
		tasks, _ = claimRated(w.t, w.queue, hourlyGroups, 10)
	}
	return tasks
}

// expectStart checks that one of the next polls takes a task of a group.
func (w *waitingGroups) expectStart(group string, polls int) *store.Task {
	w.t.Helper()
	for range polls {
		if tasks := w.poll(); len(tasks) == 1 && tasks[0].Group == group {
			return tasks[0]
		} else if len(tasks) > 0 {
			w.t.Fatalf("claimed %d tasks, the first of group %q, want one of group %q", len(tasks), tasks[0].Group, group)
		}
	}
	w.t.Fatalf("group %q has not started within %d polls", group, polls)
	return nil
}

func TestWaitingGroupsCostFewStatementsPerPoll(t *testing.T) {
	for _, groups := range []int{5, 500, 5000} {
		t.Run(fmt.Sprint(groups), func(t *testing.T) {
			t.Parallel()
			onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
				w := newWaitingGroups(t, db, groups)
				if w.counter != nil {
					const polls = 4
					w.counter.Take()
					for range polls {
						db.addGrouped(t, 0, "g1") // a new task of a waiting group changes nothing
						expectRows(t, w.poll(), "")
					}
					if sent := w.counter.Take(); sent.Total() > 7*polls { // up to five, and some for pings and periodic checks
						t.Errorf("%d polls have sent:\n%v", polls, sent)
					}
				}
				db.addGrouped(t, 0, "g3-new")
				w.expectStart("g3-new", 1)
			}, "Postgres", "MySQL")
		})
	}
}

func TestTasksStartBehindManyWaitingGroups(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		w := newWaitingGroups(t, db, 500)
		db.addGrouped(t, -1, "lower")
		released := w.expectStart("lower", 1)
		w.settle()
		noError(t, w.queue.End(t.Context(), released, store.Outcome{State: store.Pending, Unstarted: true}))
		w.expectStart("lower", 1)

		w.settle()
		db.expireClaims(t)
		noError(t, w.queue.End(t.Context(), w.expectStart("lower", 1), store.Outcome{State: store.Published, Attempts: 2}))

		w.settle()
		db.addGrouped(t, 0, "-")
		w.expectStart("", 1)

		w.settle()
		db.exec(t, `insert into outbox_tasks (task_type, group_key, available_at) values ('sync', 'g5-timed', `+db.taskTime(0)+`)`)
		take(t, db.tasks(t, rowstore.OutboxTasks, 0), "other") // the claim of any type makes it ready
		w.expectStart("g5-timed", 1)

		db.exec(t, `update outbox_tasks set group_key = 'g4-failed', status = 'FAILED' where id = 1`)
		w.settle()
		_, err := db.open(t, rowstore.OutboxTasks).(store.Operator).Retry(t.Context(), store.Target{ID: "1"})
		noError(t, err)
		w.expectStart("g4-failed", 3)

		w.settle()
		db.exec(t, `update outbox_tasks set group_key = 'g2-moved' where id = 2`) // only the index shows this
		w.expectStart("g2-moved", 6)
	})
}

func TestWaitingGroupStartsWhenItsTimeHasCome(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		w := newWaitingGroups(t, db, 2000)
		w.queue = db.tasks(t, rowstore.OutboxTasks, 0)
		start := time.Now().Add(time.Second)
		db.exec(t, fmt.Sprintf(`update outbox_task_rates set next_at = %d where name like '%%g1500'`, start.UnixMicro()))
		var tasks []*store.Task
		for claims := 0; len(tasks) == 0; claims++ {
			var wait time.Duration
			if tasks, wait = claimRated(t, w.queue, hourlyGroups, 10); claims > 10 || len(tasks) == 0 && wait > time.Second {
				t.Fatalf("claim %d asks for a wait of %v", claims, wait)
			}
			if len(tasks) == 0 {
				time.Sleep(wait)
			}
		}
		if len(tasks) != 1 || tasks[0].Group != "g1500" || time.Now().Before(start) {
			t.Errorf("claimed %d tasks, the first of group %q, %v after the start", len(tasks), tasks[0].Group, time.Since(start))
		}
	})
}

// The statistics show the partial index on unique keys as empty, although it has the whole backlog.
func TestClaimsReadNoBacklogUnderTheStatisticsOfAnEmptyQueue(t *testing.T) {
	t.Parallel()
	const backlog = 20_000
	x := idleSources["outbox_tasks"].create(t, "Postgres")
	x.exec(t, `alter table outbox_tasks set (autovacuum_enabled = off)`)
	x.insert(t, 20_000, "sync", "DONE", "null")
	x.exec(t, `vacuum analyze`)
	x.exec(t, fmt.Sprintf(`insert into outbox_tasks (task_type, group_key) select 'sync', 'g' || i %% 2 from generate_series(1, %d) i`, backlog))
	read := x.readsOf(t, func(p idleProcess) {
		params := onetype.Params{Type: "sync", GroupLimit: 5, GroupEvery: time.Hour}
		for range 6 {
			claimRated(t, p.tasks, params, 5)
		}
	})
	if read >= backlog {
		t.Errorf("the claims have read %d rows", read)
	}
}
