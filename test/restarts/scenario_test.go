package restarts

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	deployments = 4
	// maxBacklog keeps the load within what a busy machine can run.
	maxBacklog = 5
)

// scenario is one seed on one database.
type scenario struct {
	t                                      *testing.T
	rand                                   *rand.Rand
	embedded, sharedRate, metered, backlog bool

	db             *database
	ledger         *ledger
	sharedEndpoint *endpoint
	instances      []*instance
	waiting        map[string]*generation // the tasks that a generation held just before its stop
}

func newScenario(t *testing.T, seed uint64, dialect string) *scenario {
	t.Helper()
	s := &scenario{t: t, rand: rand.New(rand.NewPCG(seed, uint64(len(dialect)))), embedded: seed%2 == 1, metered: seed%4 == 0, db: newDatabase(t, dialect),
		ledger: &ledger{t: t, refused: map[string]bool{}, gates: map[string]chan struct{}{}}}
	s.backlog, s.waiting = seed%5 < 2, map[string]*generation{}
	s.sharedRate, s.sharedEndpoint = s.oneIn(2), newEndpoint(s.ledger)
	return s
}

func (s *scenario) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

// await ends the test as soon as the ledger has found a fault.
func (s *scenario) await(what string, done func() bool) {
	s.t.Helper()
	testkit.Until(s.t, what, func() bool {
		if s.t.Failed() {
			s.t.FailNow()
		}
		return done()
	})
}

func (s *scenario) awaitCall(what, id string, matches func(call) bool) (c call) {
	s.t.Helper()
	s.await(what, func() (ok bool) {
		c, ok = s.ledger.last(id)
		return ok && matches(c)
	})
	return c
}

func isRunning(c call) bool    { return !c.ended }
func hasSucceeded(c call) bool { return c.succeeded }

func (s *scenario) run() {
	s.instances = []*instance{s.start(true), s.start(true)}
	stopLoad := s.load(rand.New(rand.NewPCG(s.rand.Uint64(), 0)))
	defer stopLoad()
	if s.metered {
		s.interruptMeteredTask()
	}
	for n := range deployments {
		s.deploy(fmt.Sprint("d", n))
	}
	stopLoad()
	s.awaitDone(`task_type <> 'Metered'`)
	for _, in := range s.instances {
		in.terminate()
		in.awaitExit()
	}
	if s.backlog {
		s.logReleases()
	}
}

// load adds and replaces short tasks. Some share their groups with the gated tasks of the deployments.
func (s *scenario) load(random *rand.Rand) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var adding sync.WaitGroup
	if s.backlog {
		adding.Go(func() { s.keepBacklog(ctx, bulkType, 20, func(int) work { return work{Millis: 100} }) })
		adding.Go(func() {
			s.keepBacklog(ctx, pacedType, 10, func(n int) work { return work{Group: fmt.Sprint("paced", n%10)} })
		})
	}
	adding.Go(func() {
		var recent []string // the tasks without a key or group that may not have started
		for ctxtime.Sleep(ctx, 20*time.Millisecond) {
			if recent = slices.DeleteFunc(recent, s.ledger.wasRequested); len(recent) >= maxBacklog {
				continue
			}
			var err error
			switch w, tx := (work{Millis: random.IntN(30)}), s.db.DB; random.IntN(8) {
			case 0:
				w.Key = fmt.Sprint("key", random.IntN(3))
				_, err = s.db.outbox.ReplaceTask(s.t.Context(), outrider.WithoutTransaction(tx), taskOf("Mail", w))
			case 1, 2:
				w.Group = fmt.Sprint("d", random.IntN(2*deployments))
				_, err = s.db.outbox.AddTasks(s.t.Context(), outrider.WithoutTransaction(tx), taskOf("Sync", w))
			default:
				task := taskOf("Mail", w)
				_, err = s.db.outbox.AddTasks(s.t.Context(), outrider.WithoutTransaction(tx), task)
				recent = append(recent, task.ID)
			}
			if err != nil && ctx.Err() == nil {
				s.t.Errorf("the application cannot add a task: %v", err)
			}
		}
	})
	return func() { cancel(); adding.Wait() }
}

// deploy stops the instance that runs a task with a unique key, while other handlers run too. The
// application can replace that task, or add a duplicate, in a transaction that is open during the stop.
func (s *scenario) deploy(name string) {
	keyed, keyedType := work{Key: name, Gate: name, Finishes: s.oneIn(4)}, "Mail"
	if s.oneIn(2) {
		keyed.Group, keyedType = "keyed-"+name, "Sync"
	}
	gated := []string{s.db.add(s.db, keyedType, keyed), s.db.add(s.db, "Sync", work{Group: name, Gate: name}),
		s.db.add(s.db, "Mail", work{Gate: name, Finishes: s.oneIn(2)})}
	var stopping *generation
	for _, id := range slices.Backward(gated) {
		stopping = s.awaitCall("the start of a gated task", id, isRunning).sender
	}
	replacement, endTransaction := s.changeInTransaction(keyedType, work{Key: name, Group: keyed.Group})
	old := stopping.instance
	reloads := !s.embedded && s.oneIn(4)
	s.t.Logf("%s: stopping %v, reload: %t, replacement: %q", name, stopping, reloads, replacement)
	if s.backlog {
		s.awaitWaitingTasks(old)
	}
	if reloads {
		old.reload(!s.oneIn(3))
	} else {
		if s.oneIn(3) {
			old.terminateDuringClaim()
		} else {
			old.terminate()
		}
		s.instances[slices.Index(s.instances, old)] = s.start(!s.oneIn(3))
	}
	if !stopping.Hasty && s.oneIn(2) { // the handlers return while the transaction locks a row
		close(s.ledger.gate(name))
		s.awaitCall("the end of the keyed task", gated[0], hasSucceeded)
		endTransaction()
	} else {
		endTransaction()
		if !reloads { // a reload interrupts no handler
			s.awaitInterruption(stopping, gated[0], replacement)
		}
		for _, id := range []string{s.db.add(s.db, "Mail", work{}), s.db.add(s.db, "Sync", work{Group: "other-" + name})} {
			s.awaitCall("a task of another group and key", id, hasSucceeded)
		}
		close(s.ledger.gate(name))
	}
	if !reloads {
		old.awaitExit()
	}
}

// changeInTransaction returns the ID of a replacement if end commits one.
func (s *scenario) changeInTransaction(taskType string, w work) (replacement string, end func()) {
	tx, err := s.db.BeginTx(s.t.Context(), nil)
	check(s.t, err)
	commit := func() { check(s.t, tx.Commit()) }
	switch s.rand.IntN(5) {
	case 0:
		s.db.add(tx, taskType, w) // on MySQL, a duplicate locks the row
		return "", commit
	case 1:
		s.db.replace(tx, taskType, w)
		return "", func() { check(s.t, tx.Rollback()) }
	case 2:
		return s.db.replace(tx, taskType, w), commit
	}
	replacement = s.db.replace(tx, taskType, w)
	commit()
	return replacement, func() {}
}

// awaitInterruption waits until a hasty generation has given up a task, and another has sent its replacement.
func (s *scenario) awaitInterruption(stopping *generation, id, replacement string) {
	if !stopping.Hasty {
		return
	}
	s.awaitCall("the interruption", id, func(c call) bool { return c.abandoned || c.ended || c.sender != stopping })
	if replacement != "" {
		s.await("a request for the replacement", func() bool { return s.ledger.wasRequested(replacement) })
	}
}

// interruptMeteredTask checks that asking for an interrupted task does not use up a rate that allows one start.
// The instances must be hasty.
func (s *scenario) interruptMeteredTask() {
	first := s.db.add(s.db, "Metered", work{Group: "first", Gate: "metered"})
	old := s.awaitCall("the start of the first metered task", first, isRunning).sender.instance
	old.terminate()
	old.awaitExit()
	s.db.freeRates()
	s.instances[slices.Index(s.instances, old)] = s.start(true)
	s.await("the refusal of the first metered task", func() bool { return s.ledger.wasRefused(first) })
	second := s.db.add(s.db, "Metered", work{Group: "second"})
	s.awaitCall("the metered task of another group, while the first is interrupted", second, hasSucceeded)
	close(s.ledger.gate("metered"))
}

// awaitDone waits until some tasks are done, and checks that each has succeeded in its first attempt.
func (s *scenario) awaitDone(where string) {
	testkit.Eventually(s.t, func() error {
		if left := s.db.rows(where + ` and status <> 'DONE'`); len(left) > 0 && !s.t.Failed() {
			return fmt.Errorf("tasks are not done: %v", left)
		}
		return nil
	})
	for _, r := range s.db.rows(where) {
		if c, _ := s.ledger.last(r.ID); r.Attempts != 1 || !c.succeeded {
			s.t.Errorf("%+v has this last call: %+v", r, c)
		}
	}
}
