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
	"github.com/outrider-dev/outrider/store"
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
		seeds = testkit.Form(len(shortFormLimits), limitCycle)
	}
	for name, dialect := range map[string]outrider.Dialect{"Postgres": outrider.Postgres, "MySQL": outrider.MySQL} {
		t.Run(name, func(t *testing.T) {
			parallelIfLong(t)
			db := openTaskDB(t, dialect)
			total := queueCounts{reached: map[store.WaitReason]int{}, spaced: map[limitSet]int{}}
			for seed := *firstTaskSeed; seed < *firstTaskSeed+seeds; seed++ {
				t.Run(fmt.Sprint(seed), func(t *testing.T) { walkTasks(t, db, uint64(seed), &total) })
			}
			t.Logf("%+v", total)
			if t.Failed() || total.walks < limitCycle && (*firstTaskSeed != 1 || total.walks < len(shortFormLimits)) {
				return
			}
			if min(total.prefetched, total.reserved, total.released, total.mixed) == 0 || total.walks >= limitCycle && total.stopped == 0 {
				t.Error("the walks have not used all functions of the queue")
			}
			if len(total.reached) < 3 || len(total.spaced) < 4 {
				t.Error("the walks have not reached all limits")
			}
		})
	}
}

const (
	taskSteps, backlogSteps = 60, 45
	highType, lowType       = "High", "Low"
	// Each peer has the priority of one of these types, and no limit of its own apart from those of groups.
	highPeer, lowPeer = "HighPeer", "LowPeer"
	taskKeep          = time.Minute
	// minBacklog is the number of new tasks of each type to which a walk with a backlog returns.
	minBacklog = 3
	// rushRounds is how often the handlers end during a rush.
	rushRounds = 9
)

var taskTypes = []string{highType, highPeer, lowType, lowPeer}

func priorityOf(taskType string) int {
	if taskType == highType || taskType == highPeer {
		return 1
	}
	return 0
}

// taskSetup is the configuration that all workers of a walk share.
type taskSetup struct {
	limitSet                                       limitSet
	concurrency, prefetch, groupLimit, maxAttempts int
	sharedRate, lowRate                            bool
	instanceEvery                                  time.Duration
	// backlog keeps tasks pending, and shortens the walk's times so much that workers claim tasks ahead.
	backlog bool
	providerLimits
}

func newTaskSetup(r *rand.Rand, seed uint64) taskSetup {
	set := limitsOf(seed)
	s := taskSetup{limitSet: set, concurrency: 1 + r.IntN(4), maxAttempts: 3, sharedRate: set.has(byWorkerRate), lowRate: set.has(byTypeRate)}
	if s.backlog = seed%2 == 0; s.backlog {
		s.concurrency, s.prefetch, s.maxAttempts = max(2, s.concurrency), 1+r.IntN(4), 2
	}
	if set.has(byGroupSlots) {
		s.groupLimit = 1 + r.IntN(2)
	}
	if set.has(byInstanceRate) { // it is slower or faster than the other rates; the fastest puts several tasks into a claim
		s.instanceEvery = oneOf(r, 2*time.Second, 9*time.Second)
		if s.backlog {
			s.instanceEvery = oneOf(r, 20*time.Millisecond, 200*time.Millisecond, 400*time.Millisecond)
		}
	}
	s.providerLimits = newProviderLimits(s, r)
	return s
}

func (s taskSetup) workerEvery() time.Duration { return s.scaled(4 * time.Second) }
func (s taskSetup) lowEvery() time.Duration    { return s.scaled(8 * time.Second) }

func (s taskSetup) scaled(d time.Duration) time.Duration {
	if s.backlog {
		return d / 50
	}
	return d
}

func (s taskSetup) retryDelay() time.Duration { return s.scaled(20 * time.Second) }

// groupLimitOf exempts the higher types under a backlog, because a type with a limit is not prefetched.
func (s taskSetup) groupLimitOf(taskType string) int {
	if s.backlog && priorityOf(taskType) > 0 {
		return 0
	}
	return s.groupLimit
}

func (s taskSetup) hasRate(taskType string) bool {
	return s.sharedRate || s.instanceEvery > 0 || s.lowRate && taskType == lowType
}

// sharesLimit reports whether a low type can use what the high ones need.
func (s taskSetup) sharesLimit(taskType string) bool {
	return s.sharedRate || s.workerSlots > 0 || s.chargeOf(taskType) > 0
}

func walkTasks(t *testing.T, db *taskDB, seed uint64, counts *queueCounts) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	setup := newTaskSetup(r, seed)
	m := newTaskModel(db, setup, counts)
	counts.walks++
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
		w.bulkStep, w.bulkStep, w.bulkStep, w.operate, w.stopWaiting, func() { w.outside.do(w.clean) }, func() { w.outside.do(w.makeOccurrenceDue) },
	}
	if w.backlog {
		steps = append(steps, w.turnOver, w.turnOver, w.turnOver, w.turnOver, w.turnOver, w.wait, w.wait, func() { w.outside.do(w.expireAbandoned) })
	}
	for range 2 + w.rand.IntN(2) {
		w.instances = append(w.instances, w.startInstance())
	}
	length := taskSteps
	if w.backlog {
		w.turnOver()
		length = backlogSteps
	}
	for i := 0; i < length && w.settled(); i++ {
		oneOf(w.rand, steps...)()
	}
	w.rush()
	w.drain()
	for _, in := range w.instances {
		in.kill()
	}
}

// settled waits until the workers are idle, and reports whether the invariants hold.
func (w *taskWalk) settled() bool {
	synctest.Wait()
	for _, in := range w.instances {
		if !in.dead.Load() {
			w.checkQueue(in, time.Since(w.outside.began))
		}
	}
	return w.violation == ""
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (w *taskWalk) newTask(keys ...string) outrider.Task {
	return outrider.Task{
		Type: oneOf(w.rand, taskTypes...), Unique: oneOf(w.rand, keys...), Group: oneOf(w.rand, "", "acme", "acme", "globex"),
		Priority: oneOf(w.rand, 0, 0, 1), Delay: w.scaled(oneOf(w.rand, 0, 0, 0, 40*time.Second, 200*time.Second)),
	}
}

// keyedTask prefers the key of an unfinished task.
func (w *taskWalk) keyedTask() outrider.Task {
	t := w.newTask("a", "b")
	if rows := w.rowsWhere(func(r *taskRow) bool { return r.Unique != "" && r.unfinished() }); len(rows) > 0 && w.rand.IntN(5) > 0 {
		existing := oneOf(w.rand, rows...)
		t.Type, t.Unique = existing.Type, existing.Unique
	}
	t.Delay = w.scaled(oneOf(w.rand, 0, 40*time.Second, 200*time.Second))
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

// refill adds tasks that are due. They have no priority, and most have no group unless groups have a limit, so that their order is defined.
func (w *taskWalk) refill() {
	for _, taskType := range taskTypes {
		due := w.rowsWhere(func(r *taskRow) bool { return r.Type == taskType && r.status == pendingTask && !r.timed })
		for range minBacklog - len(due) {
			t := outrider.Task{Type: taskType, Group: oneOf(w.rand, "", "", "", "acme")}
			if w.limitSet.has(byGroupRate | byGroupSlots) {
				t.Group = oneOf(w.rand, "", "acme", "acme", "globex")
			}
			w.outside.do(func() { w.addTask(t) })
		}
	}
	w.wake()
}

// turnOver ends handlers under a full backlog. Their short durations let the workers prefetch.
func (w *taskWalk) turnOver() {
	if w.refill(); w.settled() {
		w.finish()
	}
}

// rush ends handlers in quick succession under a backlog, so that only the limits delay the starts of all instances.
func (w *taskWalk) rush() {
	for round := 0; w.limitSet != 0 && round < rushRounds && w.settled(); round++ {
		if round%4 == 0 {
			w.refill()
		}
		if w.settled() {
			w.finish()
		}
		if w.settled() && round%3 == 2 {
			w.stopWaiting()
		}
		if w.settled() && w.limitSet.has(byCost) {
			w.retryWaiting()
		}
		synctestSleep(w.scaled(oneOf(w.rand, 2*time.Second, 7*time.Second, 15*time.Second)))
		w.wake()
	}
	w.settled()
}

// retryWaiting follows the advice for a wrong report of a cost.
func (w *taskWalk) retryWaiting() {
	if rows := w.rowsWhere(func(r *taskRow) bool { return r.status == pendingTask }); len(rows) > 0 {
		row := oneOf(w.rand, rows...)
		w.outside.do(func() { w.retryTask(row) })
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
			w.endpoint.end(id, oneOf(w.rand, nil, nil, nil, errFailed, task.RetryAfter(errFailed, w.scaled(time.Minute)),
				task.Reject(errFailed), task.Snooze(w.scaled(30*time.Second))))
		}
	}
}

func (w *taskWalk) wait() {
	synctestSleep(w.scaled(oneOf(w.rand, 3*time.Second, 12*time.Second, 65*time.Second)))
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
	synctestSleep(time.Second)
	if in := w.instances[0]; w.settled() && in.unadjusted.Abs() > time.Millisecond {
		w.violate("T6: a worker has not applied %v of its reports", in.unadjusted)
	}
}

// synctestSleep advances the virtual clock.
func synctestSleep(d time.Duration) { <-time.After(d) }
