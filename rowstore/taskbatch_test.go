package rowstore_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// takeBatch claims n tasks in one transaction.
func takeBatch(t *testing.T, q store.Tasks, n int) []*store.Task {
	t.Helper()
	tasks, _, err := onetype.Take(t.Context(), q, onetype.Params{Size: n})
	if err != nil || len(tasks) == 0 {
		t.Fatalf("claimed nothing: %v", err)
	}
	return tasks
}

// takeOne returns the first task of a claim, or the wait.
func takeOne(ctx context.Context, q store.Tasks, p onetype.Params) (*store.Task, time.Duration, error) {
	tasks, wait, err := onetype.Take(ctx, q, p)
	if len(tasks) == 0 {
		return nil, wait.For, err
	}
	return tasks[0], 0, err
}

// endAll completes tasks concurrently. Each result is valid after wait has returned.
func endAll(t *testing.T, q store.Tasks, tasks []*store.Task) (results []error, wait func()) {
	t.Helper()
	var ending sync.WaitGroup
	results = make([]error, len(tasks))
	for i, x := range tasks {
		ending.Go(func() {
			results[i] = q.End(t.Context(), x, store.Outcome{State: store.Published, Attempts: x.Attempts})
		})
	}
	return results, ending.Wait
}

func TestBatchKeepsTheOrderOfTasks(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		want := [][]string{
			{db.website(t, "PROCESSING", 1, 800, 50)},
			{db.website(t, "PENDING", 0, 0, 30), db.website(t, "PENDING", 0, 0, 20)}, {db.website(t, "PENDING", 0, 0, 10)},
			{db.website(t, "PENDING", 1, 950, 50), db.website(t, "PENDING", 2, 900, 50), db.website(t, "PENDING", 1, 700, 50)},
		}
		q := db.tasks(t, websites, 10*time.Minute)
		var all []*store.Task
		for i, size := range []int{5, 2, 5, 5} {
			var ids []string
			for _, x := range takeBatch(t, q, size) {
				ids, all = append(ids, x.ID), append(all, x)
			}
			if !slices.Equal(ids, want[i]) {
				t.Fatalf("batch %d is %q, want %q", i, ids, want[i])
			}
		}
		results, wait := endAll(t, q, all)
		if wait(); errors.Join(results...) != nil {
			t.Error(results)
		}
		db.expectColumn(t, `select sum(attempt_count) from website_category_classification_outbox where status = 'COMPLETED'`, "12")
	})
}

func TestTaskInABatchFailsAlone(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		add(t, o, db, 20, slices.Repeat([]outrider.Task{{Type: "mail"}}, 20)...)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		tasks := takeBatch(t, q, 20)
		prefix := map[outrider.Dialect]string{outrider.MySQL: `(20)`}[db.dialect]
		db.exec(t, `create unique index one_done on outbox_tasks (status, result`+prefix+`)`)
		db.exec(t, `insert into outbox_tasks (task_type, status, result) values ('other', 'DONE', 'taken')`)
		db.exec(t, `update outbox_tasks set result = 'taken' where id = 5`)
		db.exec(t, `update outbox_tasks set claimed_by = 'another' where id = 9`)
		results, wait := endAll(t, q, tasks)
		wait()
		for i, err := range results {
			if want := map[int]error{4: store.ErrRowRejected, 8: store.ErrFenced}[i]; !errors.Is(err, want) {
				t.Errorf("row %d: %v, want %v", i+1, err, want)
			}
		}
		db.expectColumn(t, `select count(*) from outbox_tasks where task_type = 'mail' and status = 'DONE'`, "18")
	})
}

func TestLockedTaskDelaysNoOtherOutcome(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		if db.dialect == outrider.SQLite {
			t.Skip("SQLite has no row locks")
		}
		add(t, o, db, 10, slices.Repeat([]outrider.Task{{Type: "mail"}}, 10)...)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		tasks := takeBatch(t, q, 10)
		tx, err := db.BeginTx(t.Context(), nil)
		if err == nil {
			_, err = tx.Exec(`update outbox_tasks set error = 'locked' where id = 1`)
		}
		if err != nil {
			t.Fatal(err)
		}
		results, wait := endAll(t, q, tasks)
		db.until(t, "the others are done", `select count(*) = 9 from outbox_tasks where status = 'DONE'`)
		err = tx.Rollback()
		if wait(); errors.Join(append(results, err)...) != nil {
			t.Error(results, err)
		}
	})
}

// quota is a wrapper that allows a limited number of claims.
type quota struct {
	*rowstore.Tasks
	left int
}

func (q *quota) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	if q.left == 0 {
		return make([]store.TakeResult, len(p.Types)), nil
	}
	p.Size = min(p.Size, q.left)
	results, err := q.Tasks.Take(ctx, p)
	for _, result := range results {
		q.left -= len(result.Tasks)
	}
	return results, err
}

func runWorker(t *testing.T, q store.Tasks) {
	t.Helper()
	worker, err := task.New(task.Config{Tasks: q, Concurrency: 8, Poll: time.Hour, Logger: slog.New(slog.DiscardHandler),
		Do: func(context.Context, *store.Task) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { worker.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

func TestWrapperCanLimitClaims(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		add(t, o, db, 10, slices.Repeat([]outrider.Task{{Type: "mail"}}, 10)...)
		runWorker(t, &quota{Tasks: db.tasks(t, rowstore.OutboxTasks, time.Hour), left: 3})
		db.until(t, "three are done, and the others are unused", `select count(*) = 10 from outbox_tasks
			where id <= 3 and status = 'DONE' or id > 3 and status = 'PENDING' and attempts = 0`)
	})
}

func TestNewTaskWakesAWorker(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		db.exec(t, websitesDDL[db.dialect])
		runWorker(t, db.tasks(t, rowstore.OutboxTasks, time.Hour))
		runWorker(t, db.tasks(t, websites, time.Hour))
		for range 3 {
			add(t, o, db, 1, outrider.Task{Type: "mail"})
			db.website(t, "PENDING", 0, 0, 0)
			db.until(t, "the task is done", `select count(*) = 0 from outbox_tasks where status <> 'DONE'`)
			db.until(t, "the adopted task is done", `select count(*) = 0 from website_category_classification_outbox where status <> 'COMPLETED'`)
		}
	})
}

func TestResultsFitTheCharacterSet(t *testing.T) {
	t.Parallel()
	onProxiedTasks(t, []string{"MySQL"}, func(t *testing.T, p *proxiedTasks) {
		for charset, want := range map[string]string{"latin1": "é??", "utf8mb3": "é한?", "utf8mb4": "é한😀"} {
			p.exec(t, `delete from jobs`)
			p.exec(t, `alter table jobs modify result varchar(20) charset `+charset)
			p.insert(t, "jobs", 2, `'', null`)
			q, batch := p.tasks(t, jobTable(), time.Hour), onetype.Params{Size: 2}
			for i, x := range takeBatch(t, q, 2) {
				batch.Outcomes = append(batch.Outcomes, &store.TaskOutcome{Task: x, Outcome: store.Outcome{State: store.Published, Message: fmt.Sprint("é한😀", i)}})
			}
			if _, _, err := onetype.Take(t.Context(), q, batch); err != nil {
				t.Fatal(err)
			}
			p.expectColumn(t, `select group_concat(coalesce(result, status) order by id) from jobs`, want+"0,"+want+"1")
		}
	})
}
