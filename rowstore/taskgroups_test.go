package rowstore_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// onAllTasks is onTasks on each database, also in the short form, because each has its own SQL for groups.
func onAllTasks(t *testing.T, f func(t *testing.T, db *database)) {
	t.Helper()
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) { f(t, db) }, "Postgres", "MySQL", "SQLite")
}

// addGrouped adds a task of the type sync for each group. The name - stands for no group.
func (db *database) addGrouped(t *testing.T, priority int, groups string) {
	t.Helper()
	for group := range strings.FieldsSeq(groups) {
		db.exec(t, fmt.Sprintf(`insert into outbox_tasks (task_type, group_key, priority) values ('sync', '%s', %d)`, strings.Trim(group, "-"), priority))
	}
}

// taskTime returns the SQL for a time in outbox_tasks.
func (db *database) taskTime(fromNow time.Duration) string {
	at := time.Now().Add(fromNow)
	micros := strconv.FormatInt(at.UnixMicro(), 10)
	return db.byDialect(`'`+at.Format(time.RFC3339Nano)+`'`, micros, micros)
}

// claimAll claims tasks in batches until there are none.
func claimAll(t *testing.T, q store.Tasks, size, groupLimit int) (tasks []*store.Task) {
	t.Helper()
	for {
		claimed, _, err := onetype.Take(t.Context(), q, onetype.Params{Type: "sync", GroupLimit: groupLimit, MaxAttempts: 5, Size: size})
		if err != nil {
			t.Error(err)
		}
		if len(claimed) == 0 {
			return tasks
		}
		tasks = append(tasks, claimed...)
	}
}

func expectRows(t *testing.T, tasks []*store.Task, want string) {
	t.Helper()
	var rows []string
	for _, x := range tasks {
		rows = append(rows, x.Row)
	}
	if got := strings.Join(rows, " "); got != want {
		t.Fatalf("claimed the rows %q, want %q", got, want)
	}
}

func TestHigherPriorityRunsFirst(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "- a")
		db.addGrouped(t, -32768, "b")
		db.addGrouped(t, 5, "- -")
		db.addGrouped(t, 32767, "- a")
		db.exec(t, `update outbox_tasks set available_at = `+db.taskTime(-time.Minute)+` where id in (4, 6)`)
		db.exec(t, `update outbox_tasks set available_at = `+db.taskTime(time.Hour)+` where id = 7`)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		expectRows(t, claimAll(t, q, 1, 0)[:3], "6 4 5")
		db.expectColumn(t, `select id from outbox_tasks where status = 'PENDING'`, "7")
	})
}

func TestMovedTaskWaitsAgain(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "- -")
		db.exec(t, `update outbox_tasks set available_at = `+db.taskTime(-time.Minute))
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		expectRows(t, []*store.Task{take(t, q)}, "1") // both have become ready
		db.exec(t, `update outbox_tasks set available_at = `+db.taskTime(time.Hour)+` where id = 2`)
		expectRows(t, claimAll(t, q, 5, 0), "")
	})
}

func TestGroupsTakeTurns(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, strings.Repeat("busy ", 30)+"- - a z z")
		expectRows(t, claimAll(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), 1, 0)[:9], "34 1 33 31 35 2 32 3 4")
		db.exec(t, `update outbox_tasks set status = 'PENDING'`)
		expectRows(t, claimAll(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), 10, 0)[:10], "34 1 33 31 35 2 32 3 4 5")
	})
}

// A search for a higher type claims nothing; see onetype.Params.YieldTo.
func TestOnlyAClaimEndsAGroupsTurn(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		db.addGrouped(t, 0, "c b a")
		db.exec(t, `insert into outbox_tasks (task_type) values ('low')`)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		_, _, err := onetype.Take(t.Context(), q, onetype.Params{Type: "low", Rates: []store.Rate{{Every: time.Microsecond}}, YieldTo: []onetype.Params{{Type: "sync"}}})
		noError(t, err)
		expectRows(t, claimAll(t, q, 1, 0), "1 2 3")
	})
}

func TestClaimSkipsLockedGroups(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		if db.dialect == outrider.SQLite {
			t.Skip("SQLite has no row locks")
		}
		db.addGrouped(t, 0, "z y x w v u t s r r r a")
		db.addGrouped(t, -1, "z")
		db.lockTasks(t, 10)
		expectRows(t, claimAll(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), 1, 0), "11 12 13")
	}, "Postgres", "MySQL")
}

func TestWorkersClaimEachGroupedTaskOnce(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, strings.Repeat("a b c - ", 15))
		db.exec(t, `update outbox_tasks set available_at = `+db.taskTime(0)+` where id % 3 = 0`)
		var claiming sync.WaitGroup
		queues, claimed := make([]*rowstore.Tasks, 3), make([][]*store.Task, 3)
		for i := range queues {
			queues[i] = db.tasks(t, rowstore.OutboxTasks, time.Hour)
		}
		for i, q := range queues {
			claiming.Go(func() { claimed[i] = claimAll(t, q, 2*i+1, 0) })
		}
		claiming.Wait()
		if n := len(slices.Concat(claimed...)); n != 60 {
			t.Errorf("60 tasks were claimed %d times", n)
		}
		db.expectColumn(t, `select distinct status from outbox_tasks`, "RUNNING")
	})
}

func TestGroupLimitHoldsAcrossWorkers(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 1, strings.Repeat("a b ", 25))
		db.addGrouped(t, 0, "a c c c - - -")
		var claiming sync.WaitGroup
		queues, claimed := make([]*rowstore.Tasks, 3), make([][]*store.Task, 3)
		for i := range queues {
			queues[i] = db.tasks(t, rowstore.OutboxTasks, time.Hour)
		}
		for i, q := range queues {
			claiming.Go(func() { claimed[i] = claimAll(t, q, i+1, 2) })
		}
		claiming.Wait()
		tasks := append(slices.Concat(claimed...), claimAll(t, queues[0], 10, 2)...)
		const running = `select count(*) from outbox_tasks where status = 'RUNNING' group by group_key order by group_key`
		db.expectColumn(t, running, "3 2 2 2")

		ofB := slices.DeleteFunc(tasks, func(x *store.Task) bool { return x.Group != "b" })
		noError(t, queues[0].End(t.Context(), ofB[0], store.Outcome{State: store.Published, Attempts: 1}))
		db.exec(t, `update outbox_tasks set claimed_at = `+db.taskTime(-time.Hour)+` where id = `+ofB[1].Row)
		if next := claimAll(t, queues[1], 10, 2); len(next) != 2 || next[0].Again == next[1].Again {
			t.Errorf("claimed %+v, want the next task of the group and the expired one", next)
		}
		db.expectColumn(t, running, "3 2 2 2")
	})
}

func TestSuccessFreesItsGroupsSlotInTheSameClaim(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "a a a a a")
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		for _, x := range claimAll(t, q, 5, 2) {
			batch := onetype.Params{Type: "sync", GroupLimit: 2, Size: 5, Outcomes: []*store.TaskOutcome{{Task: x, Outcome: store.Outcome{State: store.Published, Attempts: 1}}}}
			_, _, err := onetype.Take(t.Context(), q, batch)
			noError(t, err)
		}
		db.expectColumn(t, `select status from outbox_tasks order by id`, "DONE DONE RUNNING RUNNING PENDING")
	})
}

func TestHoldOfAGroup(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		long := strings.Repeat("x", 255)
		db.addGrouped(t, 1, "a "+long)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		for _, x := range claimAll(t, q, 5, 0) {
			noError(t, q.End(t.Context(), x, store.Outcome{State: store.Waiting, Class: "throttled", GroupHold: time.Hour}))
		}
		db.addGrouped(t, 1, "a "+long+" b")
		db.addGrouped(t, 0, "a -")
		db.exec(t, `insert into outbox_tasks (task_type, group_key) values ('other', 'a')`)
		expectRows(t, append(claimAll(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), 5, 0), take(t, q, "other")), "5 7 8")

		s := db.open(t, rowstore.OutboxTasks)
		status, err := s.(store.Inspector).Status(t.Context())
		noError(t, err)
		if held := status.Destinations[0].HeldGroups; len(held) != 2 || held[0].Type != "sync" || held[0].Group != "a" || held[0].Remaining < time.Minute {
			t.Errorf("held: %+v", held)
		}
		_, err = s.(store.Operator).Retry(t.Context(), store.Target{ID: "1"})
		noError(t, err)
		expectRows(t, claimAll(t, q, 5, 0), "1 3 6")
	})
}

func TestAdoptedTableRefusesGroupConcurrency(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		_, err := task.New(task.Config{Tasks: db.tasks(t, websites, time.Hour), Types: map[string]task.Type{"Classify": {Do: task.Send(nil, ""), GroupConcurrency: 1}}})
		if err == nil || !strings.Contains(err.Error(), "outbox_tasks") {
			t.Error(err)
		}
	}, "SQLite")
}

// A claim reads neither the scheduled tasks nor a backlog, in either index range.
func TestPlansOfGroups(t *testing.T) {
	t.Parallel()
	db := onNewPostgres(t)
	db.SetMaxOpenConns(1) // the only one that is left when the store is closed
	_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks})
	noError(t, err)
	for _, analyzed := range []bool{false, true} {
		db.exec(t, `truncate outbox_tasks; alter table outbox_tasks set (autovacuum_enabled = false)`)
		db.exec(t, `insert into outbox_tasks (task_type, group_key, priority, available_at) select 'sync', 'g' || i, i % 7, now() + interval '1 day' from generate_series(1, 10000) i`)
		for _, due := range []string{`now()`, `null::timestamptz`} {
			db.exec(t, `insert into outbox_tasks (task_type, group_key, available_at, reached_at) select name, busy, `+due+`, `+due+`
				from (values ('sync', 'busy'), ('plain', '')) kinds (name, busy), generate_series(1, 5000)`)
			if analyzed && due == `now()` { // the statistics omit the other range
				db.exec(t, `analyze outbox_tasks`)
			}
		}
		db.addGrouped(t, 0, "a b c d e f - - - - - -")
		db.exec(t, `select pg_stat_reset()`)
		s, err := db.openTable(rowstore.OutboxTasks)
		noError(t, err)
		q, err := s.(*rowstore.Store).Tasks(t.Context(), "main", time.Second)
		noError(t, err)
		if n := len(claimAll(t, q, 1, 1)); n != 13 {
			t.Errorf("claimed %d tasks", n)
		}
		for range 10 {
			if take(t, q, "plain") == nil {
				t.Error("claimed no task without a group")
			}
		}
		noError(t, s.Close()) // sessions report their reads when they end
		db.until(t, "they have ended", `select count(*) = 1 from pg_stat_activity where datname = current_database()`)
		read := db.text(t, `select seq_tup_read + (select sum(idx_tup_read) from pg_stat_user_indexes i where i.relid = t.relid) from pg_stat_user_tables t where relname = 'outbox_tasks'`)
		if n, err := strconv.Atoi(read); err != nil || n > 2000 {
			t.Errorf("analyzed %v: %s entries were read", analyzed, read)
		}
	}
}

func TestTrailingSpacesDoNotDistinguishGroups(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		for _, group := range []string{"m", "m ", "m", "m  ", " ", "", " "} {
			db.exec(t, `insert into outbox_tasks (task_type, group_key) values ('sync', '`+group+`')`)
		}
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		if limited, others := claimAll(t, q, 10, 2), claimAll(t, q, 10, 0); len(limited) != 5 || len(others) != 2 {
			t.Errorf("claimed %d tasks with a limit and %d without, want 5 and 2", len(limited), len(others))
		}
		db.expectColumn(t, `select distinct attempts from outbox_tasks`, "1")
	})
}
