package relay

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/store"
)

// commitCounter counts the commits of a relay and the events that they settle.
type commitCounter struct{ commits, settled atomic.Int64 }

func (c *commitCounter) install(cfg *Config) {
	cfg.Hooks.Settle = func(_ string, events int, _ time.Duration) {
		c.commits.Add(1)
		c.settled.Add(int64(events))
	}
}

// addEvery commits n events at an interval, and returns when the relay is idle after the last one.
func (w *world) addEvery(interval time.Duration, n int) {
	for range n {
		time.Sleep(interval)
		w.add("k")
		synctest.Wait()
	}
}

func TestSteadyLoadNeedsOneCommitPerClaim(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		var counter commitCounter
		w.start(counter.install)
		w.addEvery(10*time.Millisecond, 100)
		if sent := len(w.sink.Messages()); sent != 100 {
			t.Fatalf("%d of 100 events were sent without delay", sent)
		}
		time.Sleep(lingerSteady)
		synctest.Wait()
		// The first and the last claim are settled separately.
		if commits, settled := counter.commits.Load(), counter.settled.Load(); commits != 102 || settled != 100 {
			t.Errorf("%d commits settled %d events, want 102 and 100", commits, settled)
		}
	})
}

func TestInfrequentEventsAreSettledImmediately(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		var counter commitCounter
		w.start(counter.install)
		w.addEvery(2*lingerSteady, 5)
		if settled := counter.settled.Load(); settled != 5 {
			t.Errorf("%d of 5 events are settled", settled)
		}
	})
}

func TestShutdownDoesNotWaitForTheNextClaim(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		var counter commitCounter
		r := w.start(counter.install)
		w.addEvery(10*time.Millisecond, 5)
		began := time.Now()
		r.end()
		if settled := counter.settled.Load(); settled != 5 || time.Since(began) != 0 {
			t.Errorf("%d of 5 events are settled after %v", settled, time.Since(began))
		}
	})
}

func TestOnlyPlainDeliveriesAreRoutine(t *testing.T) {
	for name, change := range map[string]func(*commit, *activeClaim){
		"":                  func(*commit, *activeClaim) {},
		"a failure":         func(_ *commit, cl *activeClaim) { cl.setOutcome(0, store.Outcome{State: store.Failed}) },
		"a Due claim":       func(_ *commit, cl *activeClaim) { cl.claim.Kind = store.Due },
		"a burst":           func(_ *commit, cl *activeClaim) { cl.claim.NextDue = 1 },
		"a redelivery":      func(_ *commit, cl *activeClaim) { cl.claim.Redelivery = true },
		"a suspect":         func(_ *commit, cl *activeClaim) { cl.claim.Alone = true },
		"many events":       func(c *commit, _ *activeClaim) { c.events += maxRoutineEvents },
		"a detached record": func(c *commit, cl *activeClaim) { c.addLateSettlement(cl) },
	} {
		c, cl := &commit{}, startedClaim(1, "a")
		c.addFirstSettlement(cl)
		change(c, cl)
		if c.routine() != (name == "") {
			t.Errorf("a commit with %q: routine is %t", name, c.routine())
		}
	}
}
