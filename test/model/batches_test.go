package model

import (
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// TestBatches checks T13 and T14 of docs/internals/tasks.md. Workers claim tasks, record outcomes together and crash
// between their calls, while an application and an operator act at random. It compares the table before and after each step.
func TestBatches(t *testing.T) {
	seeds := *taskSeeds
	if seeds == 0 {
		seeds = testkit.Form(3, 20)
	}
	for name, dialect := range map[string]outrider.Dialect{"Postgres": outrider.Postgres, "MySQL": outrider.MySQL} {
		t.Run(name, func(t *testing.T) {
			parallelIfLong(t)
			db, seen := openTaskDB(t, dialect), map[string]int{}
			for seed := *firstTaskSeed; seed < *firstTaskSeed+seeds; seed++ {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					(&batchWalk{T: t, db: db, rand: rand.New(rand.NewPCG(uint64(seed), 1)), seen: seen, batches: map[string]*modelBatch{}}).run()
				})
			}
			if t.Log(seen); seen[followerType] == 0 || seen[failureType] == 0 {
				t.Error("the walks have not completed a batch and failed a task")
			}
		})
	}
}

const (
	memberType, followerType, failureType = "Member", "Then", memberType + store.FailureSuffix
	batchSteps                            = 120
)

type modelBatch struct {
	thenID, parent    string
	members           []string // row IDs
	canceled, skipped bool
	followed          bool // its following task has been in outbox_tasks
}

type batchRow struct{ row, id, taskType, status, batch, key string }

// batchWalk is one seed of TestBatches.
type batchWalk struct {
	*testing.T
	db      *taskDB
	rand    *rand.Rand
	seen    map[string]int
	workers []*rowstore.Tasks
	claims  []*store.Task
	batches map[string]*modelBatch
	rows    map[string]batchRow // after the last step
	failed  []string            // the IDs of the tasks for which this step has recorded a failure
	log     []string
}

func (w *batchWalk) check(err error, allowed ...error) {
	if w.Helper(); err != nil && !slices.ContainsFunc(allowed, func(e error) bool { return errors.Is(err, e) }) {
		w.violate("unexpected error: %v", err)
	}
}

func (w *batchWalk) violate(format string, args ...any) {
	w.Helper()
	w.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(w.log, "\n"))
}

func (w *batchWalk) note(values ...any) { w.log = append(w.log, fmt.Sprintf("%v", values)) }

func (w *batchWalk) run() {
	w.check(errors.Join(w.db.empty(), w.db.exec(`delete from outbox_task_batches`)))
	for range 3 {
		worker, err := w.db.table.Tasks(w.db.ctx, "tasks", 0)
		w.check(err)
		w.workers = append(w.workers, worker)
	}
	steps := []func(){w.addBatch, w.addBatch, w.addMember, w.replace, w.claim, w.claim, w.claim, w.claim, w.finish, w.finish, w.finish, w.finish,
		w.crash, w.sweep, w.operate, w.operate, w.operate, w.changeBatch, w.clean}
	for range batchSteps {
		oneOf(w.rand, steps...)()
		w.compare()
	}
	w.sweep()
}

func (w *batchWalk) anyBatch() string {
	return oneOf(w.rand, append(slices.Sorted(maps.Keys(w.batches)), "missing")...)
}

func (w *batchWalk) newMember() outrider.Task {
	return outrider.Task{Type: memberType, MemberKey: oneOf(w.rand, "a", "b", "c"), Unique: fmt.Sprint("u", len(w.log), "-", w.rand.Int())}
}

func (w *batchWalk) addBatch() {
	b, name := &modelBatch{thenID: outrider.NewID(), parent: oneOf(w.rand, "", "", w.anyBatch())}, fmt.Sprint("b", len(w.log))
	members := []outrider.Task{w.newMember(), w.newMember(), w.newMember()}[:w.rand.IntN(4)]
	_, err := w.db.outbox.AddBatch(w.db.ctx, outrider.WithoutTransaction(w.db.pool),
		outrider.Batch{Name: name, Then: &outrider.Task{ID: b.thenID, Type: followerType}, Parent: b.parent}, members...)
	w.note("add", name, b.parent, len(members), err)
	w.check(err, outrider.ErrBatchClosed)
	if _, found, err := w.db.outbox.FindBatch(w.db.ctx, w.db.pool, name); found && err == nil {
		w.batches[name] = b
	}
}

func (w *batchWalk) addMember() {
	name := w.anyBatch()
	n, err := w.db.outbox.AddToBatch(w.db.ctx, outrider.WithoutTransaction(w.db.pool), name, w.newMember())
	w.note("add to", name, n, err)
	if w.check(err, outrider.ErrBatchClosed); n > 0 && (w.batches[name].followed || w.batches[name].canceled) {
		w.violate("T14: a member was added to %s after its end", name)
	}
}

func (w *batchWalk) anyRow() batchRow {
	return w.rows[oneOf(w.rand, append(slices.Sorted(maps.Keys(w.rows)), "")...)]
}

func (w *batchWalk) replace() {
	if r := w.anyRow(); r.taskType == memberType && r.key != "" {
		_, err := w.db.outbox.ReplaceTask(w.db.ctx, outrider.WithoutTransaction(w.db.pool), outrider.Task{Type: memberType, Unique: r.key})
		w.note("replace", r)
		w.check(err)
	}
}

func (w *batchWalk) claim() {
	tasks, _, err := onetype.Take(w.db.ctx, oneOf(w.rand, w.workers...), onetype.Params{Type: oneOf(w.rand, memberType, memberType, followerType, failureType), Size: 3})
	w.check(err)
	for _, t := range tasks {
		if w.note("claim", t.Row, t.BatchCanceled); t.Batch != "" && w.batches[t.Batch].canceled && !w.batches[t.Batch].followed && !t.BatchCanceled {
			w.violate("T14: row %s can start after the cancellation of %s", t.Row, t.Batch)
		}
	}
	w.claims = append(w.claims, tasks...)
}

// finish records the outcomes of most claims at the same moment. Some workers crash before they check the batch.
func (w *batchWalk) finish() {
	var ending sync.WaitGroup
	errs, kept := make([]error, len(w.claims)), []*store.Task(nil)
	for i, t := range w.claims {
		if w.rand.IntN(4) == 0 {
			kept = append(kept, t)
			continue
		}
		o := store.Outcome{State: oneOf(w.rand, store.Published, store.Published, store.Published, store.Failed, store.Waiting), Attempts: t.Attempts, Class: "other"}
		if o.State == store.Failed && t.Type == memberType {
			o.OnFailed, w.failed = &store.FailureRequest{}, append(w.failed, t.ID)
		}
		worker, checks := oneOf(w.rand, w.workers...), t.Batch != "" && w.rand.IntN(4) > 0
		w.note("end", t.Row, o.State, checks)
		ending.Go(func() {
			if errs[i] = worker.End(w.db.ctx, t, o); errs[i] == nil && checks {
				_, errs[i] = worker.EndBatches(w.db.ctx, []string{t.Batch})
			}
		})
	}
	ending.Wait()
	w.claims = kept
	w.check(errors.Join(errs...))
}

func (w *batchWalk) crash() {
	for _, t := range w.claims {
		w.check(w.db.ageClaim(t.Row, time.Hour))
	}
	w.note("crash", len(w.claims))
	w.claims = nil
}

// sweep also checks that no batch waits for nothing.
func (w *batchWalk) sweep() {
	w.note("sweep")
	_, err := oneOf(w.rand, w.workers...).EndBatches(w.db.ctx, nil)
	w.check(err)
	w.compare()
	for name, b := range w.batches {
		if !b.followed && !w.isCanceled(name) && w.isComplete(name) {
			w.violate("T14: %s has not completed", name)
		}
	}
}

func (w *batchWalk) operate() {
	r := w.anyRow()
	action := oneOf(w.rand, store.Redrive, store.Redrive, store.Discard, store.Restore, store.Replay)
	if r.status == failedTask && w.rand.IntN(4) > 0 {
		action = store.Redrive
	}
	changed, err := w.db.table.Apply(w.db.ctx, store.ApplyParams{Action: action, Destination: "tasks", Rows: []string{r.row}, Named: true, Superseded: true}, nil)
	if w.note("action", action, r, changed); action == store.Redrive || action == store.Discard {
		w.check(err)
	}
	w.check(err, store.ErrRowRejected) // another task can hold the key of a finished one
	if action != store.Redrive || r.status != failedTask || len(changed) == 0 {
		return
	}
	for _, other := range w.read() {
		if other.taskType == failureType && other.key == r.id && (other.status == pendingTask || other.status == runningTask) {
			w.violate("T13: %v was redriven, but its failure task %v can still run", r, other)
		}
	}
}

func (w *batchWalk) changeBatch() {
	name := w.anyBatch()
	if w.rand.IntN(2) == 0 {
		_, err := w.db.service.SkipBatch(w.db.ctx, taskOperator, ops.SkipBatchRequest{Name: name})
		if w.note("skip", name, err); err == nil {
			w.batches[name].skipped = true
		}
		w.check(err, ops.ErrConflict, ops.ErrNotFound)
		return
	}
	canceled, err := w.db.outbox.CancelBatch(w.db.ctx, outrider.WithoutTransaction(w.db.pool), name)
	w.note("cancel", name, canceled)
	if w.check(err); canceled && !w.batches[name].followed {
		w.batches[name].canceled = true
	}
}

func (w *batchWalk) clean() {
	n, err := w.workers[0].Clean(w.db.ctx, -time.Second)
	w.note("clean", n)
	w.check(err)
}

func (w *batchWalk) read() map[string]batchRow {
	id, rows := `task_id`, map[string]batchRow{}
	if w.db.dialect == outrider.MySQL {
		id = `bin_to_uuid(task_id)`
	}
	w.check(w.db.query(`select id, `+id+`, task_type, status, coalesce(batch, ''), coalesce(unique_key, failed_key, '') from outbox_tasks`, func(stored *sql.Rows) error {
		var r batchRow
		err := stored.Scan(&r.row, &r.id, &r.taskType, &r.status, &r.batch, &r.key)
		rows[r.row] = r
		return err
	}))
	return rows
}

// isCanceled includes the cancellation of a parent, which may not have reached the batch yet.
func (w *batchWalk) isCanceled(name string) bool {
	return name != "" && (w.batches[name].canceled || w.isCanceled(w.batches[name].parent))
}

// isComplete reports whether every member that a batch has ever had is DONE, including those that follow other batches.
func (w *batchWalk) isComplete(name string, alsoAllowed ...string) bool {
	for _, child := range w.batches {
		if child.parent == name && !child.followed {
			return false
		}
	}
	return !slices.ContainsFunc(w.batches[name].members, func(row string) bool {
		return w.rows[row].status != doneTask && !slices.Contains(alsoAllowed, w.rows[row].status)
	})
}

// compare checks the rows that a step has added.
func (w *batchWalk) compare() {
	before, added := w.rows, []batchRow(nil)
	w.rows = w.read()
	for row, r := range w.rows {
		if _, existed := before[row]; !existed {
			added, w.seen[r.taskType] = append(added, r), w.seen[r.taskType]+1
			if r.batch != "" {
				w.batches[r.batch].members = append(w.batches[r.batch].members, row)
			}
		}
	}
	var want, got []string
	for _, r := range w.rows {
		if r.status == failedTask && slices.Contains(w.failed, r.id) {
			want = append(want, r.id)
		}
	}
	for _, r := range added {
		if r.taskType == failureType {
			got = append(got, r.key)
		} else if r.taskType == followerType {
			w.checkFollower(r)
		}
	}
	if w.failed = nil; !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		w.violate("T13: failure tasks were added for %v, want %v", got, want)
	}
}

func (w *batchWalk) checkFollower(r batchRow) {
	for name, b := range w.batches {
		if b.thenID != r.id {
			continue
		}
		switch {
		case b.followed:
			w.violate("T14: %s is followed twice", name)
		case r.status == discardedTask && !w.isCanceled(name), r.status != discardedTask && b.canceled:
			w.violate("T14: %s is followed by %v", name, r)
		case r.status != discardedTask && !w.isComplete(name) && !(b.skipped && w.isComplete(name, failedTask, discardedTask)):
			w.violate("T14: %s is followed by %v before all its members have completed", name, r)
		}
		b.followed = true
	}
}
