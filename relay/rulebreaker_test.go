package relay

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// payments have a breaker of their own.
func payments(b Breaker) func(*Config) {
	return func(c *Config) {
		c.Destinations[0].Breakers = []BreakerRule{{Name: "payments", Breaker: b, Match: func(r *outrider.Record) bool { return strings.HasPrefix(r.Key, "pay") }}}
	}
}

// Events with a breaker of their own are tried as it says while their place is away, and from
// the first moment on they hold up no others; afterwards all arrive, in order and at no cost.
func TestBreakerOfSomeEvents(t *testing.T) {
	costly(t)
	for i, a := range []sink.Result{
		answer(sink.NotSent, sink.ClassUnreachable), answer(sink.Retry, sink.ClassUnreachable), answer(sink.Unknown, sink.ClassTimeout), answer(sink.Retry, sink.ClassThrottled),
	} {
		t.Run(fmt.Sprintf("%s %d", a.Class, a.Status), func(t *testing.T) {
			p := &patchy{answer: a, at: map[string]time.Time{}}
			var away atomic.Bool // the place of payments
			var tries atomic.Int32
			away.Store(true)
			inWorld(t, memsink.Config{NoOrderInFlight: i == 1, Decide: func(ctx context.Context, m sink.Message) sink.Result {
				if strings.HasPrefix(m.Key, "pay") && away.Load() {
					tries.Add(1)
					return a
				}
				return p.decide(ctx, m)
			}}, func(w *world) {
				r := w.start(payments(Breaker{Unknowns: 2, Base: time.Second, Cap: time.Minute}))
				var names, ids []string
				traffic := func(seconds int) {
					for range seconds {
						keys := []string{fmt.Sprint("pay", len(names)%7), fmt.Sprint("rest", len(names)%5)}
						names, ids = append(names, keys...), append(ids, w.add(keys...)...)
						time.Sleep(time.Second)
						if p.mu.Lock(); !p.all && p.at[ids[len(ids)-1]].IsZero() {
							t.Error("an event that goes elsewhere is held up")
						}
						p.mu.Unlock()
					}
				}
				traffic(600)
				if n := tries.Load(); n < 8 || n > 30 { // each minute, after a few
					t.Errorf("%d tries in 10 minutes", n)
				}
				if h := r.Health().Destinations[0]; len(h.Breakers) != 1 || h.Breakers[0].Error == "" || h.Circuit != "closed" {
					t.Errorf("it stands at %+v", h)
				}
				p.set(false, true)
				traffic(60)
				p.set(false, false)
				time.Sleep(time.Minute)
				traffic(10)
				w.mustHaveCostNothing()
				away.Store(false)
				w.wait(len(ids), 5*time.Minute)
				w.mustBe(store.Published, ids...)
				w.mustArriveInOrder(names, ids, 0)
				traffic(5)
				before := len(w.sink.Messages())
				traffic(5)
				if n := len(w.sink.Messages()); n != before+10 {
					t.Errorf("%d of 10 arrive at once afterwards", n-before)
				}
				r.end()
			})
		})
	}
}

// One event that gets no answer is the event's own fault where others of its kind get through.
func TestEventThatItsBreakerIsNotFor(t *testing.T) {
	inWorld(t, memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if m.Key == "pay for nothing" {
			sleep(ctx, 5*time.Second)
			return answer(sink.Unknown, sink.ClassTimeout)
		}
		return memsink.Deliver
	}}, func(w *world) {
		r := w.start(payments(Breaker{}), func(c *Config) { c.Destinations[0].Retry.MaxAttempts = 5 })
		bad := w.add("pay for nothing")
		for i := range 3600 {
			w.add(fmt.Sprint("pay", i%20))
			time.Sleep(time.Second)
		}
		w.mustBe(store.Failed, bad...)
		r.end()
	})
}

// A sink that knows that others get through says so, and nobody has to find it out.
func TestSinkThatKnowsOfAPart(t *testing.T) {
	for _, a := range []sink.Result{answer(sink.Retry, sink.ClassThrottled), answer(sink.NotSent, sink.ClassUnreachable)} {
		t.Run(string(a.Class), func(t *testing.T) {
			a.RetryAfter, a.Part = 14*time.Second, true
			l := newLateness()
			inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: l.decide(func(key string) bool { return key == "bad" }, a)}, func(w *world) {
				r := w.start()
				w.add("bad", "bad", "bad")
				for i := range 240 {
					l.add(w, fmt.Sprint("good", i))
					time.Sleep(250 * time.Millisecond)
				}
				if late, worst := l.after(100*time.Millisecond, time.Time{}); late > 0 {
					t.Errorf("%d others are late, by up to %v", late, worst)
				}
				if n := l.tried(); n > 6 {
					t.Errorf("%d tries in a minute at who wants to be left alone for 14 s", n)
				}
				r.end()
			})
		})
	}
}

// withAndWithout runs a test without the breaker, too: with it things may not be worse.
func withAndWithout(t *testing.T, f func(t *testing.T, own func(*Config))) {
	t.Helper()
	t.Run("without", func(t *testing.T) { f(t, func(*Config) {}) })
	t.Run("with its breaker", func(t *testing.T) { f(t, payments(Breaker{})) })
}

// lateness is when messages were added and when they arrived, and how often others were tried.
type lateness struct {
	mu       sync.Mutex
	born, at map[string]time.Time
	tries    int
}

func newLateness() *lateness {
	return &lateness{born: map[string]time.Time{}, at: map[string]time.Time{}}
}

func (l *lateness) add(w *world, key string) {
	id := w.add(key)[0]
	l.mu.Lock()
	l.born[id] = time.Now()
	l.mu.Unlock()
}

func (l *lateness) decide(bad func(string) bool, a sink.Result) func(context.Context, sink.Message) sink.Result {
	return func(_ context.Context, m sink.Message) sink.Result {
		l.mu.Lock()
		defer l.mu.Unlock()
		if bad(m.Key) {
			l.tries++
			return a
		}
		l.at[m.ID] = time.Now()
		return memsink.Deliver
	}
}

func (l *lateness) tried() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tries
}

// after says how many took longer, of those born since, and the longest.
func (l *lateness) after(d time.Duration, since time.Time) (late int, worst time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, b := range l.born {
		at, ok := l.at[id]
		if !ok {
			at = time.Now()
		}
		if b.Before(since) {
			continue
		}
		worst = max(worst, at.Sub(b))
		if at.Sub(b) > d {
			late++
		}
	}
	return late, worst
}

func kill(r *running) {
	r.stop()
	r.Cut()
	<-r.done
}

// A place that answers 429 slows nothing but what goes there.
func TestPlaceWithABreakerThrottles(t *testing.T) {
	withAndWithout(t, func(t *testing.T, own func(*Config)) {
		l := newLateness()
		inWorld(t, memsink.Config{Decide: l.decide(func(key string) bool { return strings.HasPrefix(key, "pay") }, answer(sink.Retry, sink.ClassThrottled))}, func(w *world) {
			r := w.start(own)
			for i := range 600 {
				w.add(fmt.Sprint("pay", i%20), fmt.Sprint("pay", (i+1)%20))
				l.add(w, fmt.Sprint("rest", i%50))
				time.Sleep(500 * time.Millisecond)
			}
			if late, worst := l.after(time.Second, time.Now().Add(-2*time.Minute)); late > 5 {
				t.Errorf("%d of 240 events that go elsewhere are late, by up to %v; the destination is %s", late, worst, r.Health().Destinations[0].Circuit)
			}
			kill(r)
		})
	})
}

// Who wants to be left alone for an hour is, and the others of its breaker go on.
func TestLongWishBehindABreaker(t *testing.T) {
	l, a := newLateness(), answer(sink.Retry, sink.ClassThrottled)
	a.RetryAfter = time.Hour
	inWorld(t, memsink.Config{Decide: l.decide(func(key string) bool { return key == "pay0" }, a)}, func(w *world) {
		r := w.start(payments(Breaker{}))
		w.add("pay0")
		time.Sleep(time.Second)
		for i := range 100 {
			l.add(w, fmt.Sprint("pay", 1+i))
		}
		time.Sleep(2 * time.Minute)
		if late, worst := l.after(time.Minute, time.Time{}); late > 0 || l.tried() != 1 {
			t.Errorf("%d others are late, by up to %v; who wants an hour was asked %d times", late, worst, l.tried())
		}
		r.end()
	})
}

// One key that cannot be reached does not stand for all of its breaker, and is tried less and less.
func TestOneKeyBehindABreakerIsAway(t *testing.T) {
	costly(t)
	for _, a := range []sink.Result{answer(sink.NotSent, sink.ClassUnreachable), answer(sink.Unknown, sink.ClassTimeout), answer(sink.Retry, sink.ClassThrottled)} {
		t.Run(string(a.Class), func(t *testing.T) {
			withAndWithout(t, func(t *testing.T, own func(*Config)) {
				l := newLateness()
				inWorld(t, memsink.Config{Decide: l.decide(func(key string) bool { return key == "pay0" }, a)}, func(w *world) {
					r := w.start(own)
					w.add("pay0")
					for i := range 1200 {
						l.add(w, fmt.Sprint("pay", 1+i%50))
						time.Sleep(500 * time.Millisecond)
					}
					if late, worst := l.after(500*time.Millisecond, time.Time{}); late > 20 {
						t.Errorf("%d of 1200 others of the breaker are late, by up to %v", late, worst)
					}
					if n := l.tried(); n > 100 {
						t.Errorf("%d tries at one event in 10 minutes", n)
					}
					kill(r)
				})
			})
		})
	}
}

// What waits in the same claim as a probe goes with it when that gets through.
func TestBehindAProbeThatGetsThrough(t *testing.T) {
	costly(t)
	withAndWithout(t, func(t *testing.T, own func(*Config)) {
		worst := time.Duration(0)
		for range 20 {
			var away atomic.Bool
			away.Store(true)
			inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
				if strings.HasPrefix(m.Key, "pay") && away.Load() {
					return answer(sink.NotSent, sink.ClassUnreachable)
				}
				return memsink.Deliver
			}}, func(w *world) {
				r := w.start(own)
				for i := range 300 {
					w.add("pay", fmt.Sprint("rest", i%50))
					time.Sleep(time.Second)
				}
				away.Store(false)
				back, first := time.Now(), time.Duration(0)
				for len(w.sink.Messages()) < 600 && time.Since(back) < time.Hour {
					if first == 0 && len(w.arrived("pay")) > 0 {
						first = time.Since(back)
					}
					time.Sleep(100 * time.Millisecond)
				}
				if d := time.Since(back); d > worst {
					worst = d
					t.Logf("the first arrives %v after the place is back, the last %v", first, d)
				}
				kill(r)
			})
		}
		if worst > 40*time.Second { // until: 1.5 caps; its rest behind it: one more
			t.Errorf("the last arrives %v after the place is back, and the cap is 15 s", worst)
		}
	})
}

// Keys that wait are looked at in lots.
func TestManyKeysBehindAnOpenBreaker(t *testing.T) {
	costly(t)
	l := newLateness()
	inWorld(t, memsink.Config{Decide: l.decide(func(key string) bool { return strings.HasPrefix(key, "pay") }, answer(sink.NotSent, sink.ClassUnreachable))}, func(w *world) {
		ops := &opCounter{open: map[string]int{}}
		w.store.SetFaults(ops.hooks())
		r := w.start(payments(Breaker{}))
		for i := range 200 {
			w.add(fmt.Sprint("rest", i))
			for j := range 10 {
				w.add(fmt.Sprint("pay", 10*i+j))
			}
			time.Sleep(500 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		claims, commits, tries := ops.of(memstore.OpClaim), ops.of(memstore.OpCommit), l.tried()
		time.Sleep(time.Minute)
		claims, commits, tries = ops.of(memstore.OpClaim)-claims, ops.of(memstore.OpCommit)-commits, l.tried()-tries
		if claims+commits > 2000 {
			t.Errorf("%d claims and %d commits in a minute in which nothing comes, for %d tries", claims, commits, tries)
		}
		w.store.SetFaults(nil, nil)
		kill(r)
	})
}

// What it takes to find out that a breaker has to open is not charged.
func TestOutageBehindABreakerCostsNothing(t *testing.T) {
	inWorld(t, memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if strings.HasPrefix(m.Key, "pay") {
			sleep(ctx, 100*time.Millisecond)
			return answer(sink.Unknown, sink.ClassTimeout)
		}
		return memsink.Deliver
	}}, func(w *world) {
		r := w.start(payments(Breaker{}), func(c *Config) { c.Destinations[0].Retry.MaxAttempts = 1 })
		for i := range 200 {
			w.add(fmt.Sprint("pay", i), fmt.Sprint("rest", i%50))
			time.Sleep(50 * time.Millisecond)
		}
		for _, e := range w.entries() {
			if e.State == store.Failed {
				t.Errorf("%s is FAILED in an outage: %s, %d attempts", e.Key, e.Class, e.Attempts)
			}
		}
		kill(r)
	})
}
