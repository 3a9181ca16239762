package relay

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// advance moves the simulated clock.
func (w *world) advance(d time.Duration) { sleep(w.t.Context(), d) }

// unreachableUntil configures a sink that is down until up is set.
func unreachableUntil(up *atomic.Bool) memsink.Config {
	return memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		if up.Load() {
			return memsink.Deliver
		}
		return answer(sink.NotSent, sink.ClassUnreachable)
	}}
}

func TestPauseStopsDeliveryAndResumeKeepsOrder(t *testing.T) {
	for step := range 20 {
		inWorld(t, memsink.Config{Decide: func(ctx context.Context, _ sink.Message) sink.Result {
			sleep(ctx, 10*time.Millisecond)
			return memsink.Deliver
		}}, func(w *world) {
			keys := many(300, 7)
			ids := w.add(keys...)
			r := w.start(func(c *Config) { c.MaxRecords = 20 })
			w.advance(time.Duration(step) * 7 * time.Millisecond)
			r.SetPaused([]string{"out"})
			w.advance(time.Minute)
			h := r.Health().Destinations[0]
			if sent := len(w.arrived("*")); sent == len(ids) || !h.Paused || h.InFlight != 0 {
				t.Fatalf("sent %d of %d events while paused; health: %+v", sent, len(ids), h)
			}
			r.SetPaused(nil)
			w.wait(len(ids), time.Minute)
			r.end()
			w.mustArriveInOrder(keys, ids, 0)
		})
	}
}

func TestPauseDuringAnOutageOutlastsIt(t *testing.T) {
	var up atomic.Bool
	inWorld(t, unreachableUntil(&up), func(w *world) {
		keys := many(30, 3)
		ids := w.add(keys...)
		r := w.start()
		w.advance(10 * time.Second)
		r.SetPaused([]string{"out"})
		w.advance(time.Second)
		up.Store(true)
		w.advance(5 * time.Minute)
		w.mustHaveCostNothing()
		for id, e := range w.entries() {
			if e.State.String() != store.Pending.String() {
				t.Errorf("event %s is %v while paused", id, e.State)
			}
		}
		r.SetPaused(nil)
		w.wait(len(ids), 5*time.Minute)
		r.end()
		w.mustArriveInOrder(keys, ids, 0)
	})
}

// A relay stops during an outage, while the start of a second claim is being
// committed. The second claim must not overtake the first.
func TestStopDuringAnOutageSettlesClaimsInOrder(t *testing.T) {
	var up atomic.Bool
	inWorld(t, unreachableUntil(&up), func(w *world) {
		ids := w.add("a")
		r := w.start(func(c *Config) { c.Destinations[0].Breaker = Breaker{Base: time.Minute, Cap: time.Minute} })
		w.advance(10 * time.Millisecond)
		w.store.SetFaults(func(ctx context.Context, op memstore.Op) error {
			if op == memstore.OpCommit {
				sleep(ctx, 2*time.Second)
			}
			return nil
		}, nil)
		ids = append(ids, w.add("a")...)
		w.advance(200 * time.Millisecond)
		r.stop()
		w.advance(100 * time.Millisecond)
		up.Store(true)
		closeBreaker(r.dests[0].availability.breaker)
		r.end()
		w.start()
		w.wait(2, time.Minute)
		w.mustArriveInOrder([]string{"a", "a"}, ids, 0)
	})
}

// closeBreaker has the effect of a successful probe under another lease.
func closeBreaker(b *breaker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state, b.retryAt = CircuitClosed, 0
}
