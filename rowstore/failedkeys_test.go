package rowstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// keyedTasks drives tasks of the type charge by their unique keys.
type keyedTasks struct {
	*testing.T
	db     *database
	outbox *outrider.Outbox
	worker *rowstore.Tasks
	store  store.Store
}

func onKeyedTasks(t *testing.T, f func(k keyedTasks)) {
	t.Helper()
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		f(keyedTasks{t, db, o, db.tasks(t, rowstore.OutboxTasks, time.Hour), db.open(t, rowstore.OutboxTasks)})
	}, "Postgres", "MySQL", "MariaDB", "SQLite")
}

func (k keyedTasks) add(want int, key string) {
	k.Helper()
	add(k, k.outbox, k.db, want, outrider.Task{Type: "charge", Unique: key})
}

// end runs the next task, which must have a key, and returns its row ID.
func (k keyedTasks) end(key string, outcome store.Outcome) string {
	k.Helper()
	x := take(k.T, k.worker, "charge")
	if x == nil || x.AggregateID != key {
		k.Fatalf("took %+v, want a task with the key %q", x, key)
	}
	noError(k.T, k.worker.End(k.Context(), x, outcome))
	return x.Row
}

var (
	declined = store.Outcome{State: store.Failed, Attempts: 1, Class: "invalid", Message: "declined"}
	charged  = store.Outcome{State: store.Published, Attempts: 1}
)

func (k keyedTasks) fail(key string) string {
	k.Helper()
	k.add(1, key)
	return k.end(key, declined)
}

func (k keyedTasks) redrive(want int, target store.Target) {
	k.Helper()
	if n, err := k.store.(store.Operator).Retry(k.Context(), target); n != want || err != nil {
		k.Fatalf("redriving %+v changed %d tasks, want %d: %v", target, n, want, err)
	}
}

func (k keyedTasks) expectFound(key string, want outrider.TaskState) outrider.TaskStatus {
	k.Helper()
	status, _, err := k.outbox.FindTaskByKey(k.Context(), k.db.DB, "charge", key)
	if status.State != want || err != nil {
		k.Fatalf("the task with the key %q is %q, want %q: %v", key, status.State, want, err)
	}
	return status
}

func (k keyedTasks) cancel(want bool, key string) {
	k.Helper()
	if canceled, err := k.outbox.CancelTask(k.Context(), outrider.WithoutTransaction(k.db.DB), "charge", key); canceled != want || err != nil {
		k.Fatalf("canceling %q returned %v: %v", key, canceled, err)
	}
}

// revertTo reverts the task migrations that follow a version. MySQL's versions are one higher, because it has an extra migration.
func (db *database) revertTo(t testing.TB, version int) {
	t.Helper()
	if db.dialect == outrider.MySQL {
		version++
	}
	_, err := migrate.Down(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks, To: version})
	noError(t, err)
}

func TestFailedTaskFreesItsKey(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		failed := k.fail("a")
		k.expectFound("a", outrider.TaskFailed)
		k.expectFound("a ", "")
		k.db.exec(k, `insert into outbox_tasks (task_type, unique_key) values ('charge', 'a')`)
		k.add(0, "a")
		k.expectFound("a", outrider.TaskQueued)
		k.end("a", charged)
		k.expectFound("a", "")
		k.cancel(false, "a")

		page, err := k.store.(store.SQLStore).Scan(k.Context(), store.ScanParams{Key: "a", States: []store.State{store.Failed}})
		noError(k.T, err)
		if e := page.Events; len(e) != 1 || e[0].Row != failed || e[0].Task.UniqueKey != "a" || !e[0].Task.Superseded || e[0].Message != "declined" {
			k.Fatalf("the failed tasks of the key are %+v", e)
		}

		once := outrider.Task{Type: "charge", Unique: "once", Once: true}
		add(k, k.outbox, k.db, 1, once)
		k.end("once", declined)
		add(k, k.outbox, k.db, 0, once)
	})
}

func TestRedriveSkipsATaskWhoseKeyWasTaken(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		var rows []string
		for _, key := range []string{"completed", "canceled", "failed", "waiting", "alone"} {
			rows = append(rows, k.fail(key))
		}
		for _, key := range []string{"completed", "alone ", "ALONE"} {
			k.add(1, key)
			k.end(key, charged)
		}
		k.add(1, "canceled")
		k.cancel(true, "canceled")
		newest := k.fail("failed")
		add(k, k.outbox, k.db, 1, outrider.Task{Type: "charge", Unique: "waiting", Delay: time.Hour})
		k.redrive(0, store.Target{Rows: rows[:4]})

		if n, err := k.worker.Clean(k.Context(), -time.Minute); n != 4 || err != nil {
			k.Fatalf("deleted %d finished tasks: %v", n, err)
		}
		k.expectFound("completed", "")
		k.redrive(2, store.Target{Rows: append(rows, newest)})
		k.add(0, "alone")
		k.end("alone", charged)
		k.end("failed", charged)

		k.redrive(1, store.Target{ID: rows[0]})
		k.add(0, "completed")
		k.end("completed", charged)
		k.redrive(1, store.Target{ID: rows[3]})
		k.end("waiting", declined)
		k.expectFound("waiting", outrider.TaskScheduled)
	})
}

func TestFailedTaskIsCanceledByItsKey(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		rows := []string{k.fail("a"), k.fail("a")}
		k.cancel(true, "a")
		k.cancel(false, "a")
		k.expectFound("a", "")
		k.redrive(0, store.Target{Rows: rows})
	})
}

func TestPreviewLeavesOutSupersededTasks(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.db.migrateOps(k)
		row, service := k.fail("a"), k.db.taskService(k.T)
		k.fail("a")
		p, err := service.Preview(k.Context(), ops.Actor{Name: "ops"}, ops.PreviewRequest{Verb: ops.VerbRedrive, All: true})
		if err != nil || p.Events != 1 || len(p.Ineligible) != 1 || !strings.Contains(p.Ineligible[0].Name, "a newer task has taken its unique key") {
			k.Errorf("the preview of all is %+v: %v", p.Selection, err)
		}
		p, err = service.Preview(k.Context(), ops.Actor{Name: "ops"}, ops.PreviewRequest{Verb: ops.VerbRedrive, IDs: []string{row}})
		if err != nil || p.Events != 1 || !p.ByID || !strings.Contains(fmt.Sprint(p.Warnings), "A newer task has taken") {
			k.Errorf("the preview by ID is %+v: %v", p.Selection, err)
		}
	})
}

func TestMigrationFreesTheKeysOfFailedTasks(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.fail("a")
		k.db.revertTo(k, 2)
		k.db.expectColumn(k.T, `select unique_key from outbox_tasks`, "a")
		_, err := migrate.Up(k.Context(), k.db.DB, migrate.Options{Dialect: k.db.dialect, Set: migrate.Tasks})
		noError(k.T, err)
		k.expectFound("a", outrider.TaskFailed)
		k.add(1, "a")
	})
}

func TestWorkerFreesTheKeysThatAnUninformedWorkerLeft(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.db.exec(k, `insert into outbox_tasks (task_type, unique_key, status) values ('charge', 'a', 'FAILED')`)
		k.add(0, "a")
		take(k.T, k.worker, "charge")
		k.add(1, "a")
	})
}

// A worker of release 0.10.0 can fail a task after the first sweep has found nothing.
func TestWorkerFreesAKeyThatIsLeftAfterItsStart(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		take(k.T, k.worker, "charge")
		k.db.exec(k, `insert into outbox_tasks (task_type, unique_key, status) values ('charge', 'a', 'FAILED')`)
		testkit.Eventually(k.T, func() error {
			take(k.T, k.worker, "charge")
			if k.db.text(k.T, `select count(failed_key) from outbox_tasks`) != "1" {
				return errors.New("the failed task still holds its key")
			}
			return nil
		})
		k.add(1, "a")
	})
}

func TestOlderTaskTableIsRefused(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		for version := 3; version > 0; version-- {
			k.db.revertTo(k, version)
			_, err := k.db.openTable(rowstore.OutboxTasks)
			_, directErr := rowstore.Open(k.Context(), rowstore.Config{Dialect: k.db.dialect, Pool: k.db.DB, Aside: k.db.DB, Errors: unclassified{}, Table: rowstore.OutboxTasks})
			for _, err := range []error{err, directErr} {
				if !errors.Is(err, migrate.ErrOlder) || !strings.Contains(outrider.Hint(err), "outrider migrate up") {
					k.Errorf("opening version %d returned %v", version, err)
				}
			}
		}
	})
}

func TestResultIsStoredWholeOrMarked(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		complete := func(key, result string) outrider.TaskStatus {
			add(k, k.outbox, k.db, 1, outrider.Task{Type: "charge", Unique: key, Once: true})
			k.end(key, store.Outcome{State: store.Published, Attempts: 1, Message: result})
			return k.expectFound(key, outrider.TaskCompleted)
		}
		largest := strings.Repeat("😀", 1<<18)
		for key, result := range map[string]string{"fits": strings.Repeat("ü", 1000), "long": strings.Repeat("ü", 1001), "largest": largest} {
			status := complete(key, result)
			if status.Result != result || status.ResultTruncated {
				k.Errorf("%s: %d of %d bytes are stored", key, len(status.Result), len(result))
			}
			shown, err := k.store.(store.Inspector).Show(k.Context(), status.ID)
			if err != nil || shown[0].Entries[0].Reason != result {
				k.Errorf("%s: show lacks the whole result: %v", key, err)
			}
		}
		if s := complete("too large", "x"+largest); !s.ResultTruncated || len(s.Result) > 1<<20 || !strings.HasSuffix(s.Result, "😀"+outrider.TruncatedMark) {
			k.Errorf("a result over the limit is stored with %d bytes, and truncated is %v", len(s.Result), s.ResultTruncated)
		}
	})
}
