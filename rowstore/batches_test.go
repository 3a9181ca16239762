package rowstore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func members(keys ...string) (tasks []outrider.Task) {
	for _, key := range keys {
		tasks = append(tasks, outrider.Task{Type: "chunk", MemberKey: key})
	}
	return tasks
}

// inTx commits unless f fails.
func (k keyedTasks) inTx(f func(*sql.Tx) error) error {
	k.Helper()
	tx, err := k.db.BeginTx(k.Context(), nil)
	noError(k.T, err)
	if err := f(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

func (k keyedTasks) addBatch(name, parent string, tasks ...outrider.Task) {
	k.Helper()
	then := &outrider.Task{Type: "after " + name, Payload: []byte(`{"n":1}`), Group: "acme", Headers: map[string]string{"h": "é"}}
	noError(k.T, k.inTx(func(tx *sql.Tx) error {
		_, err := k.outbox.AddBatch(k.Context(), tx, outrider.Batch{Name: name, Then: then, Parent: parent}, tasks...)
		return err
	}))
}

func (k keyedTasks) addToBatch(name string, tasks ...outrider.Task) (added int, err error) {
	k.Helper()
	err = k.inTx(func(tx *sql.Tx) (err error) {
		added, err = k.outbox.AddToBatch(k.Context(), tx, name, tasks...)
		return err
	})
	return added, err
}

func (k keyedTasks) cancelBatch(want bool, name string) {
	k.Helper()
	if canceled, err := k.outbox.CancelBatch(k.Context(), outrider.WithoutTransaction(k.db.DB), name); canceled != want || err != nil {
		k.Fatalf("canceling the batch %q returned %v: %v", name, canceled, err)
	}
}

// expectBatch sweeps, and then compares a batch.
func (k keyedTasks) expectBatch(name string, want outrider.BatchStatus) (thenID string) {
	k.Helper()
	_, err := k.worker.EndBatches(k.Context(), nil)
	noError(k.T, err)
	got, _, err := k.outbox.FindBatch(k.Context(), k.db.DB, name)
	if want.ThenID = got.ThenID; got != want || err != nil {
		k.Fatalf("the batch %q is %+v, want %+v: %v", name, got, want, err)
	}
	return got.ThenID
}

// run ends the next task of a type.
func (k keyedTasks) run(taskType string, outcome store.Outcome) *store.Task {
	k.Helper()
	x := take(k.T, k.worker, taskType)
	if x == nil {
		k.Fatalf("no task of the type %q is due", taskType)
	}
	noError(k.T, k.worker.End(k.Context(), x, outcome))
	return x
}

func (k keyedTasks) expectNone(taskType string) {
	k.Helper()
	if x := take(k.T, k.worker, taskType); x != nil {
		k.Fatalf("took %+v", x.Record)
	}
}

func TestBatchWaitsForEveryMember(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.addBatch("up", "", members("a", "b", "a")...)
		first := k.run("chunk", charged)
		failed := k.run("chunk", declined)
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchOpen, Total: 2, Completed: 1, Failed: 1})
		if added, err := k.addToBatch("up", members("a", "b", "c")...); added != 1 || err != nil || first.Batch != "up" {
			k.Fatalf("added %d members to %q: %v", added, first.Batch, err)
		}
		k.run("chunk", store.Outcome{State: store.Discarded})
		if n, err := k.worker.Clean(k.Context(), -1e9); n != 0 || err != nil {
			k.Fatalf("retention has deleted %d members of an open batch: %v", n, err)
		}
		k.redrive(1, store.Target{ID: failed.ID})
		k.run("chunk", charged)
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchOpen, Total: 3, Completed: 2, Canceled: 1})
		k.expectNone("after up")

		k.db.exec(k, `update outbox_tasks set status = 'DONE' where status = 'DISCARDED'`)
		id := k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchCompleted, Total: 3, Completed: 3})
		if x := k.run("after up", charged); x.ID != id || string(x.Payload) != `{"n":1}` || x.Group != "acme" || x.Headers["h"] != "é" || x.Batch != "" {
			k.Fatalf("the batch is followed by %+v, want the ID %s", x.Record, id)
		}
		k.db.exec(k, `update outbox_tasks set status = 'PENDING' where task_type = 'chunk' and member_key = 'a'`) // a replay
		k.run("chunk", charged)
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchCompleted, Total: 3, Completed: 3})
		k.expectNone("after up")
		if n, err := k.worker.Clean(k.Context(), -1e9); n != 4 || err != nil {
			k.Fatalf("retention has deleted %d tasks after the batch, want 4: %v", n, err)
		}
	})
}

func TestBatchRefusals(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.addBatch("empty", "")
		k.expectBatch("empty", outrider.BatchStatus{State: outrider.BatchCompleted})
		k.addBatch("up", "", outrider.Task{Type: "chunk", Unique: "u", MemberKey: "a"})
		k.add(1, "taken")
		noError(k.T, k.inTx(func(tx *sql.Tx) error {
			_, reused := k.outbox.AddBatch(k.Context(), tx, outrider.Batch{Name: "up"}, members("x")...)
			_, completed := k.outbox.AddToBatch(k.Context(), tx, "empty", members("x")...)
			_, missing := k.outbox.AddBatch(k.Context(), tx, outrider.Batch{Name: "child", Then: &outrider.Task{Type: "x"}, Parent: "none"})
			if !errors.Is(reused, outrider.ErrBatchExists) || !errors.Is(completed, outrider.ErrBatchClosed) || !errors.Is(missing, outrider.ErrBatchClosed) {
				k.Errorf("got %v; %v; %v", reused, completed, missing)
			}
			added, err := k.outbox.AddToBatch(k.Context(), tx, "up", outrider.Task{Type: "chunk", Unique: "u", MemberKey: "a"})
			if added != 0 {
				k.Errorf("a member was added twice")
			}
			return err
		}))
		if _, err := k.addToBatch("up", outrider.Task{Type: "charge", Unique: "taken", MemberKey: "b"}); !errors.Is(err, outrider.ErrUniqueTaken) {
			k.Fatalf("an absorbed member returned %v", err)
		}
		err := k.inTx(func(tx *sql.Tx) error {
			_, err := k.outbox.AddBatch(k.Context(), tx, outrider.Batch{Name: "new"}, outrider.Task{Type: "charge", Unique: "taken"})
			return err
		})
		if !errors.Is(err, outrider.ErrUniqueTaken) {
			k.Fatalf("an absorbed member of a new batch returned %v", err)
		}
		if _, err := k.outbox.ReplaceTask(k.Context(), outrider.WithoutTransaction(k.db.DB), outrider.Task{Type: "chunk", Unique: "u"}); err != nil {
			k.Fatal(err)
		}
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchOpen, Total: 1, Pending: 1})

		if _, err := migrate.Down(k.Context(), k.db.DB, migrate.Options{Dialect: k.db.dialect, Set: migrate.Tasks, To: 3}); !errors.Is(err, migrate.ErrPending) {
			k.Fatalf("reverting the migration with an open batch returned %v", err)
		}
		k.cancelBatch(true, "up")
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchCanceled, Total: 1, Canceled: 1})
		k.db.revertTo(k, 3)
		if _, _, err := k.outbox.FindBatch(k.Context(), k.db.DB, "up"); !strings.Contains(fmt.Sprint(err), "outrider migrate up --set tasks") {
			k.Fatalf("without the migration: %v", err)
		}
	})
}

func TestBatchChain(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.addBatch("outer", "")
		k.addBatch("inner", "outer", members("a")...)
		k.expectBatch("outer", outrider.BatchStatus{State: outrider.BatchOpen, Total: 1, Pending: 1})
		k.run("chunk", charged)
		k.expectBatch("outer", outrider.BatchStatus{State: outrider.BatchOpen, Total: 1, Pending: 1})
		k.run("after inner", charged)
		k.expectBatch("outer", outrider.BatchStatus{State: outrider.BatchCompleted, Total: 1, Completed: 1})
		k.cancelBatch(true, "outer")
		k.expectNone("after outer")
	})
}

func TestCancelBatch(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.addBatch("up", "", members("failed", "running", "fails", "claimed", "queued")...)
		k.addBatch("inner", "up", outrider.Task{Type: "inner"})
		k.run("chunk", declined)
		running, fails := take(k.T, k.worker, "chunk"), take(k.T, k.worker, "chunk")
		k.cancelBatch(true, "up")
		k.cancelBatch(false, "up")
		k.cancelBatch(false, "none")

		// No sweep has run yet.
		stopped, err := k.worker.StopRequests(k.Context(), []*store.Task{running})
		claimed := take(k.T, k.worker, "chunk")
		if len(stopped) != 1 || err != nil || !claimed.BatchCanceled {
			k.Fatalf("%d members are asked to stop (%v), and a new claim is %+v", len(stopped), err, claimed)
		}
		noError(k.T, k.worker.End(k.Context(), claimed, store.Outcome{State: store.Pending, Unstarted: true}))
		noError(k.T, k.worker.End(k.Context(), fails, withFailureHandler(declined, false)))
		k.expectNone("chunk.failed")
		if added, err := k.addToBatch("up", members("late")...); added != 0 || err != nil {
			k.Fatalf("added %d members to a canceled batch: %v", added, err)
		}

		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchCanceled, Total: 6, Running: 1, Canceled: 5})
		noError(k.T, k.worker.End(k.Context(), running, charged))
		k.expectBatch("inner", outrider.BatchStatus{State: outrider.BatchCanceled, Total: 1, Canceled: 1})
		id := k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchCanceled, Total: 6, Completed: 1, Canceled: 5})
		if then, _, err := k.outbox.FindTask(k.Context(), k.db.DB, id); then.State != outrider.TaskCanceled || err != nil {
			k.Fatalf("the task that follows is %+v: %v", then, err)
		}
		then, _, err := k.outbox.FindBatch(k.Context(), k.db.DB, "inner")
		noError(k.T, err)
		shown, err := k.store.(store.SQLStore).Scan(k.Context(), store.ScanParams{States: []store.State{store.Discarded}})
		noError(k.T, err)
		for _, e := range shown.Events { // without its members, that task must never run
			restored, err := k.store.(store.SQLStore).Apply(k.Context(), store.ApplyParams{Action: store.Restore, Destination: e.Entry.Destination, Rows: []string{e.Entry.Row}}, nil)
			if follows := e.Entry.EventID == then.ThenID || e.Entry.EventID == id; err != nil || follows != (len(restored) == 0) {
				k.Errorf("restoring the task %s changed %v: %v", e.Entry.Type, restored, err)
			}
		}
		for _, taskType := range []string{"chunk", "inner", "after inner", "after up"} {
			k.expectNone(taskType)
		}
	})
}

func TestRestartedMemberDoesNotCompleteItsCanceledChain(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		member := outrider.Task{Type: "chunk", Unique: "doc"}
		k.addBatch("up", "")
		k.addBatch("inner", "up", member)
		running := take(k.T, k.worker, "chunk")
		k.cancelBatch(true, "up")
		_, err := k.outbox.AddTasks(k.Context(), outrider.WithoutTransaction(k.db.DB), member)
		noError(k.T, err)
		k.expectBatch("inner", outrider.BatchStatus{State: outrider.BatchCanceled})

		if stopped, err := k.worker.StopRequests(k.Context(), []*store.Task{running}); len(stopped) != 1 || err != nil {
			k.Fatalf("%d handlers are asked to stop: %v", len(stopped), err)
		}
		noError(k.T, k.worker.Complete(k.Context(), k.db.DB, running, ""))
		if next := take(k.T, k.worker, "chunk"); next == nil || next.ID == running.ID || next.Batch != "" {
			k.Errorf("the next run is %+v", next)
		}
	})
}

// An open transaction that adds a member keeps the batch open, and one that cancels it blocks nothing else.
func TestBatchAndOpenTransactions(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		if k.db.dialect == outrider.SQLite {
			k.Skip("SQLite has one writer at a time")
		}
		k.addBatch("up", "", members("a")...)
		k.run("chunk", charged)
		noError(k.T, k.inTx(func(tx *sql.Tx) error {
			_, err := k.outbox.AddToBatch(k.Context(), tx, "up", members("a", "b")...)
			k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchOpen, Total: 1, Completed: 1})
			k.add(1, "another customer's")
			return err
		}))
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchOpen, Total: 2, Completed: 1, Pending: 1})
		noError(k.T, k.inTx(func(tx *sql.Tx) error {
			_, missing := k.outbox.CancelBatch(k.Context(), tx, "v")
			_, err := k.outbox.CancelBatch(k.Context(), tx, "up")
			k.addBatch("w", "", outrider.Task{Type: "other"})
			k.addBatch("a", "")
			k.run("other", charged)
			k.expectBatch("w", outrider.BatchStatus{State: outrider.BatchCompleted, Total: 1, Completed: 1})
			return errors.Join(missing, err)
		}))
	})
}

func TestBatchEndsOnceForConcurrentWorkers(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		const batches, size = 10, 4
		for i := range batches {
			k.addBatch(fmt.Sprint(i), "", members("a", "b", "c", "d")...)
		}
		var ending sync.WaitGroup
		for range size {
			worker := k.db.tasks(k.T, rowstore.OutboxTasks, 0)
			ending.Go(func() {
				for ctx := context.WithoutCancel(k.Context()); ; {
					tasks, _, err := onetype.Take(ctx, worker, onetype.Params{Type: "chunk"})
					if len(tasks) == 0 {
						return
					}
					err = errors.Join(err, worker.End(ctx, tasks[0], charged))
					if _, endErr := worker.EndBatches(ctx, []string{tasks[0].Batch}); errors.Join(err, endErr) != nil {
						k.Error(err, endErr)
					}
				}
			})
		}
		ending.Wait()
		for i := range batches { // without a sweep
			k.run(fmt.Sprint("after ", i), charged)
			k.expectNone(fmt.Sprint("after ", i))
		}
	})
}

func TestRejectedFollowerDelaysNoOtherBatch(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		if k.db.dialect == outrider.SQLite {
			k.db.exec(k, `create trigger no_bad before insert on outbox_tasks when new.task_type = 'after bad' begin select raise(abort, 'no'); end`)
		} else {
			k.db.exec(k, `alter table outbox_tasks add constraint no_bad check (task_type <> 'after bad')`)
		}
		k.addBatch("bad", "")
		k.addBatch("good", "")
		k.expectBatch("good", outrider.BatchStatus{State: outrider.BatchCompleted})
		k.expectBatch("bad", outrider.BatchStatus{State: outrider.BatchOpen})
		var problem string
		if err := k.db.QueryRowContext(k.Context(), `select problem from outbox_task_batches where name = 'bad'`).Scan(&problem); err != nil {
			k.Fatal(err)
		}
	})
}

func TestEndedBatchIsDeletedAfterItsMembers(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.addBatch("empty", "")
		k.addBatch("up", "", members("a")...)
		k.run("chunk", charged)
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchCompleted, Total: 1, Completed: 1})
		k.db.exec(k, `update outbox_task_batches set ended_at = 1`)
		noError(k.T, k.inTx(func(tx *sql.Tx) error { // on MySQL, this leaves an ended batch
			if _, err := k.outbox.AddToBatch(k.Context(), tx, "missing", members("a")...); !errors.Is(err, outrider.ErrBatchClosed) {
				k.Errorf("adding to a missing batch returned %v", err)
			}
			return nil
		}))
		k.worker = k.db.tasks(k.T, rowstore.OutboxTasks, 0)
		k.expectBatch("empty", outrider.BatchStatus{})
		k.db.expectColumn(k.T, `select name from outbox_task_batches`, "up")
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchCompleted, Total: 1, Completed: 1})
	})
}

func TestBatchStatementsOfTheReference(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		if k.db.dialect != outrider.Postgres {
			k.Skip("the statements are for PostgreSQL")
		}
		add, use := doctest.Statements(doctest.SQL(k, "docs/reference/batches.md", "add-batch")), doctest.Statements(doctest.SQL(k, "docs/reference/batches.md", "use-batch"))
		for _, name := range []string{"up", "canceled"} {
			k.db.exec(k, add[0], name, "after "+name, `{"n":1}`)
			k.db.exec(k, use[0], name)
			k.db.exec(k, add[1], name, "a", name, `{}`)
			k.db.exec(k, add[1], name, "a", name, `{}`)
			k.db.exec(k, use[1], name)
		}
		k.db.exec(k, use[2], "canceled")
		k.run("up", charged)
		k.expectBatch("canceled", outrider.BatchStatus{State: outrider.BatchCanceled, Total: 1, Canceled: 1})
		if x := k.run("after up", charged); string(x.Payload) != `{"n":1}` {
			k.Fatalf("the batch is followed by %+v", x.Record)
		}
		k.expectNone("after canceled")
	})
}

func TestErasureIncludesMembersAndFailures(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		secret := outrider.Task{Type: "chunk", Payload: []byte("secret")}
		k.addBatch("up", "", secret, secret)
		k.run("chunk", charged)
		k.run("chunk", withFailureHandler(declined, true))
		k.run("chunk.failed", charged)
		table := k.db.open(k.T, rowstore.OutboxTasks).(store.SQLStore)
		testkit.Until(k, "both finished tasks are erased", func() bool {
			page, err := table.Segments(k.Context(), store.SegmentParams{Periods: store.Periods{Published: time.Microsecond}, Payloads: true})
			noError(k.T, err)
			for _, segment := range page.Segments {
				noError(k.T, table.ErasePayloads(k.Context(), segment, nil))
			}
			return k.db.text(k.T, `select count(*) from outbox_tasks where status = 'DONE' and payload is null and failure is null`) == "2"
		})
		k.expectBatch("up", outrider.BatchStatus{State: outrider.BatchOpen, Total: 2, Completed: 1, Failed: 1})
	})
}

func TestParentNamesItsStuckChild(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.addBatch("outer", "")
		k.addBatch("inner", "outer", members("a")...)
		for _, want := range []string{"", "inner"} {
			if want != "" {
				k.run("chunk", declined)
			}
			if got, err := k.store.(store.BatchOperator).FindBatch(k.Context(), "outer"); got.StuckChild != want || err != nil {
				k.Fatalf("got %+v, want the stuck child %q: %v", got, want, err)
			}
		}
	})
}
