package model

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/task"
)

var (
	taskSeeds     = flag.Int("tasks.seeds", 0, "the number of seeds of TestTasks")
	firstTaskSeed = flag.Int("tasks.first", 1, "the first seed of TestTasks")
)

// TestTasks checks the invariants of docs/internals/tasks.md. Real workers run on a virtual clock
// against a real table, while an application and an operator act at random.
func TestTasks(t *testing.T) {
	seeds := *taskSeeds
	if seeds == 0 {
		seeds = testkit.Form(6, 40)
	}
	for name, dialect := range map[string]outrider.Dialect{"Postgres": outrider.Postgres, "MySQL": outrider.MySQL} {
		t.Run(name, func(t *testing.T) {
			parallelIfLong(t)
			db := openTaskDB(t, dialect)
			for seed := *firstTaskSeed; seed < *firstTaskSeed+seeds; seed++ {
				t.Run(fmt.Sprint(seed), func(t *testing.T) { walkTasks(t, db, uint64(seed)) })
			}
		})
	}
}

const (
	taskSteps                = 60
	highType, lowType        = "High", "Low"
	taskAttempts             = 3
	taskRetryDelay, taskKeep = 20 * time.Second, time.Minute
	taskRateInterval         = 5 * time.Second
)

// taskSetup is the configuration that all workers of a walk share.
type taskSetup struct {
	concurrency, groupLimit int
	sharedRate, lowRate     bool
}

func walkTasks(t *testing.T, db *taskDB, seed uint64) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	setup := taskSetup{concurrency: 1 + r.IntN(4), groupLimit: r.IntN(3), sharedRate: seed%3 == 0, lowRate: r.IntN(5) == 0}
	m := newTaskModel(db, setup)
	outside := serveOutside(m)
	defer outside.stop()
	synctest.Test(t, func(*testing.T) {
		w := &taskWalk{taskModel: m, rand: r, outside: outside.enter(), endpoint: &endpoint{runs: map[string]*handlerRun{}}}
		w.run()
	})
	if m.violation != "" {
		t.Fatalf("%s\nsetup: %+v\n%s", m.violation, setup, strings.Join(m.log, "\n"))
	}
}

// taskWalk chooses the steps of one seed.
type taskWalk struct {
	*taskModel
	rand      *rand.Rand
	outside   *outside
	endpoint  *endpoint
	instances []*instance
}

func (w *taskWalk) run() {
	steps := []func(){
		w.enqueue, w.enqueue, w.enqueue, w.enqueue, w.replace, w.replace, w.replace, w.cancel, w.move,
		w.finish, w.finish, w.finish, w.finish, w.wait, w.wait, w.wake, w.wake, w.crash, w.restart,
		w.bulkStep, w.bulkStep, w.bulkStep, w.operate, func() { w.outside.do(w.clean) }, func() { w.outside.do(w.makeOccurrenceDue) },
	}
	for range 2 + w.rand.IntN(2) {
		w.instances = append(w.instances, w.startInstance())
	}
	for i := 0; i < taskSteps && w.settled(); i++ {
		oneOf(w.rand, steps...)()
	}
	w.drain()
	for _, in := range w.instances {
		in.kill()
	}
}

// settled waits until the workers are idle, and reports whether the invariants hold.
func (w *taskWalk) settled() bool {
	synctest.Wait()
	return w.violation == ""
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (w *taskWalk) newTask(keys ...string) outrider.Task {
	return outrider.Task{
		Type: oneOf(w.rand, highType, lowType), Unique: oneOf(w.rand, keys...), Group: oneOf(w.rand, "", "acme", "acme", "globex"),
		Priority: oneOf(w.rand, 0, 0, 1), Delay: oneOf(w.rand, 0, 0, 0, 40*time.Second, 200*time.Second),
	}
}

// keyedTask prefers the key of an unfinished task.
func (w *taskWalk) keyedTask() outrider.Task {
	t := w.newTask("a", "b")
	if rows := w.rowsWhere(func(r *taskRow) bool { return r.Unique != "" && r.unfinished() }); len(rows) > 0 && w.rand.IntN(5) > 0 {
		existing := oneOf(w.rand, rows...)
		t.Type, t.Unique = existing.Type, existing.Unique
	}
	t.Delay = oneOf(w.rand, 0, 40*time.Second, 200*time.Second)
	return t
}

func (w *taskWalk) enqueue() {
	for range 1 + w.rand.IntN(2) {
		t := w.newTask("", "a", "b", "c")
		w.outside.do(func() { w.addTask(t) })
	}
	if w.rand.IntN(2) == 0 {
		w.wake()
	}
}

func (w *taskWalk) replace() { t := w.keyedTask(); w.outside.do(func() { w.replaceTask(t) }) }
func (w *taskWalk) cancel()  { t := w.keyedTask(); w.outside.do(func() { w.cancelTask(t) }) }
func (w *taskWalk) move()    { t := w.keyedTask(); w.outside.do(func() { w.moveTask(t) }) }

func (w *taskWalk) bulkStep() {
	where := oneOf(w.rand, "state:scheduled", "state:scheduled group:acme", "state:queued", "state:failed")
	w.outside.do(func() { w.advanceDiscard(where) })
}

func (w *taskWalk) operate() {
	if rows := w.rowsWhere((*taskRow).unfinished); len(rows) > 0 {
		row, action := oneOf(w.rand, rows...), oneOf(w.rand, w.retryTask, w.retryTask, w.skipTask)
		w.outside.do(func() { action(row) })
	}
}

// finish ends some running handlers at the same moment.
func (w *taskWalk) finish() {
	errFailed := errors.New("the handler failed")
	for _, id := range w.endpoint.running() {
		if w.rand.IntN(3) > 0 {
			w.endpoint.end(id, oneOf(w.rand, nil, nil, nil, errFailed, task.RetryAfter(errFailed, time.Minute), task.Reject(errFailed), task.Snooze(30*time.Second)))
		}
	}
}

func (w *taskWalk) wait() {
	synctestSleep(oneOf(w.rand, 3*time.Second, 12*time.Second, 65*time.Second))
}

func (w *taskWalk) wake() {
	for _, in := range w.instances {
		in.worker.Wake()
	}
}

func (w *taskWalk) crash()   { w.replaceInstance((*instance).kill) }
func (w *taskWalk) restart() { w.replaceInstance(func(in *instance) { in.stop() }) }

func (w *taskWalk) replaceInstance(end func(*instance)) {
	i := w.rand.IntN(len(w.instances))
	end(w.instances[i])
	w.instances[i] = w.startInstance()
}

// drain lets all handlers succeed, and checks that one worker then finishes every task.
func (w *taskWalk) drain() {
	w.endpoint.succeedFromNow()
	for _, in := range w.instances[1:] {
		in.kill()
	}
	waiting := func(r *taskRow) bool { return r.status == pendingTask || r.status == runningTask }
	for round := 0; w.settled() && slices.ContainsFunc(w.rows, waiting); round++ {
		if round == 30 {
			w.violate("T1: %v never finishes", w.rowsWhere(waiting)[0])
		}
		synctestSleep(30 * time.Second)
	}
}

// synctestSleep advances the virtual clock.
func synctestSleep(d time.Duration) { <-time.After(d) }
