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
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// patchy is a destination of which a part, or all, turns messages away.
type patchy struct {
	mu     sync.Mutex
	answer sink.Result
	part   bool // where keys that begin with "part" go
	all    bool
	turned int
	at     map[string]time.Time // when others were delivered

	patience atomic.Int64 // ns that the last call for a part without an answer had
}

func (p *patchy) decide(_ context.Context, m sink.Message) sink.Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all || p.part && strings.HasPrefix(m.Key, "part") {
		p.turned++
		return p.answer
	}
	p.at[m.ID] = time.Now()
	return memsink.Deliver
}

// set says what is down, and returns how many were turned away until now.
func (p *patchy) set(part, all bool) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.turned
	p.part, p.all, p.turned = part, all, 0
	return n
}

// A part of the destination that is down or full, such as a partition without a
// leader, stops nothing for long but what goes there; an outage of all beside it is
// known as one; and afterwards everything arrives in order, and has cost nothing.
func TestPartIsDown(t *testing.T) {
	long(t)
	for i, a := range []sink.Result{
		answer(sink.Retry, sink.ClassThrottled), answer(sink.NotSent, sink.ClassUnreachable), answer(sink.Retry, sink.ClassUnreachable),
	} {
		for j, c := range []struct{ keys, each int }{{1, 1}, {50, 10}} {
			t.Run(fmt.Sprintf("%s %d of %d keys", a.Class, a.Status, c.keys), func(t *testing.T) {
				p := &patchy{answer: a, part: true, at: map[string]time.Time{}}
				inWorld(t, memsink.Config{NoOrderInFlight: (i+j)%2 == 1, Decide: p.decide}, func(w *world) {
					partIsDown(w, p, c.keys, c.each)
				})
			})
		}
	}
}

func partIsDown(w *world, p *patchy, keys, each int) {
	r := w.start()
	var names, ids []string
	add := func(prefix string, n, mod int) {
		from := len(names)
		for range n {
			names = append(names, fmt.Sprint(prefix, len(names)%mod))
		}
		ids = append(ids, w.add(names[from:]...)...)
	}
	// traffic goes on for a while, and reports whether all that does not go to the
	// part has arrived soon.
	traffic := func(d time.Duration) bool {
		born := map[string]time.Time{}
		for till := time.Now().Add(d); time.Now().Before(till); time.Sleep(time.Second) {
			add("part", each, keys)
			add("rest", 1, 50)
			born[ids[len(ids)-1]] = time.Now()
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		for id, b := range born {
			if at, ok := p.at[id]; !ok || at.Sub(b) > 100*time.Millisecond {
				return false
			}
		}
		return true
	}
	learns := func(what string) {
		w.t.Helper()
		for range 30 {
			if traffic(30 * time.Second) {
				return
			}
		}
		w.t.Fatalf("%s: the part stops the rest for longer than 15 minutes; %+v", what, r.Health())
	}
	learns("at first")
	p.set(true, false)
	traffic(2 * time.Minute)
	if n := p.set(true, true); n == 0 || n > 12*keys+20 { // each of them each 15 s or more
		w.t.Errorf("%d tries in 2 minutes at the %d keys that go to the part", n, keys)
	}
	traffic(3 * time.Minute)
	p.set(true, true)
	traffic(5 * time.Minute)
	if n := p.set(true, false); n == 0 || n > completeOutageStreak+40 {
		w.t.Errorf("an outage of all beside the part: %d tries in 5 minutes", n)
	}
	learns("after an outage of all")
	w.mustHaveCostNothing()
	p.set(false, false)
	w.wait(len(ids), time.Minute)
	w.mustBe(store.Published, ids...)
	w.mustArriveInOrder(names, ids, 0)
	r.end()
}

// A part of the destination gives no answer, such as a partition whose broker is gone
// or a subject that somebody else listens to. That is no outage either, and what waits
// for it takes nobody's place.
func TestPartIsSilent(t *testing.T) {
	long(t)
	for _, c := range []struct {
		noOrder bool
		keys    int
		silent  time.Duration
		delay   time.Duration // of the others
	}{{false, 100, 30 * time.Second, 0}, {true, 20, 5 * time.Second, 0}, {true, 60, 5 * time.Second, 0}, {false, 100, 30 * time.Second, time.Second}, {true, 60, 5 * time.Second, time.Second}} {
		t.Run(fmt.Sprintf("%d keys for %v, others after %v", c.keys, c.silent, c.delay), func(t *testing.T) {
			p := &patchy{at: map[string]time.Time{}}
			inWorld(t, memsink.Config{NoOrderInFlight: c.noOrder, Decide: func(ctx context.Context, m sink.Message) sink.Result {
				if strings.HasPrefix(m.Key, "part") {
					sleep(ctx, c.silent)
					return answer(sink.Unknown, sink.ClassTimeout)
				}
				return p.decide(ctx, m)
			}}, func(w *world) {
				r := w.start()
				born := map[string]time.Time{}
				for i := range 1200 {
					w.add(fmt.Sprint("part", i%c.keys))
					for j := range 4 {
						key := fmt.Sprint("rest", (4*i+j)%100)
						if c.delay > 0 {
							born[w.addDelayed(key, c.delay)] = time.Now().Add(c.delay)
						} else {
							born[w.add(key)[0]] = time.Now()
						}
					}
					time.Sleep(100 * time.Millisecond)
				}
				time.Sleep(10 * time.Second)
				late, worst := 0, time.Duration(0)
				p.mu.Lock()
				for id, b := range born {
					at, ok := p.at[id]
					if !ok {
						at = time.Now()
					}
					if worst = max(worst, at.Sub(b)); at.Sub(b) > 3*time.Second {
						late++
					}
				}
				p.mu.Unlock()
				few := 10
				if c.delay > 0 { // they all come with those that are silent, to begin with
					few = 100
				}
				if late > few || r.Health().Destinations[0].Circuit != "closed" {
					t.Errorf("%d of %d others were late, up to %v; %+v", late, len(born), worst, r.Health())
				}
				r.stop()
				r.Cut()
				<-r.done
			})
		})
	}
}

// Almost all events are of a type that goes to a part which is down. The others wait no
// longer than it takes to try one of each type a few times.
func TestPartOfAlmostAllIsDown(t *testing.T) {
	long(t)
	unreachable, throttled := answer(sink.NotSent, sink.ClassUnreachable), answer(sink.Retry, sink.ClassThrottled)
	for _, c := range []struct {
		answer   sink.Result
		position int // of the sound event among the 61 of a transaction
	}{{unreachable, 30}, {unreachable, 60}, {throttled, 30}, {throttled, 60}} {
		t.Run(fmt.Sprintf("%s at %d", c.answer.Class, c.position), func(t *testing.T) {
			p := &patchy{answer: c.answer, at: map[string]time.Time{}}
			inWorld(t, memsink.Config{Decide: p.decide}, func(w *world) {
				r := w.start()
				born := map[string]time.Time{}
				for i := range 70 {
					if i == 10 {
						p.set(true, false)
					}
					tx := w.store.Begin()
					for j := range 61 {
						e := outrider.Event{AggregateType: "part", AggregateID: fmt.Sprint("part", (60*i+j)%900), Type: "Made"}
						if j == c.position {
							e = outrider.Event{AggregateType: "rest", AggregateID: "rest", Type: "Made"}
						}
						recs, err := tx.Add(e)
						if err != nil {
							t.Fatal(err)
						}
						if j == c.position {
							born[recs[0].ID] = time.Now()
						}
					}
					if err := tx.Commit(); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Second)
				}
				late, worst := 0, time.Duration(0)
				p.mu.Lock()
				for id, b := range born {
					at, ok := p.at[id]
					if !ok {
						at = time.Now()
					}
					if worst = max(worst, at.Sub(b)); at.Sub(b) > time.Second {
						late++
					}
				}
				p.mu.Unlock()
				if worst > 20*time.Second || late > 20 {
					t.Errorf("%d of %d others were late, up to %v; %+v", late, len(born), worst, r.Health())
				}
				r.stop()
				r.Cut()
				<-r.done
			})
		})
	}
}

// What waits for a probe beside nothing that could come in hand makes room: where the store
// waits for what is in hand, or a claim does that bears no other.
func TestRoomIsMadeWhereNothingComes(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		r, err := New(w.config())
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r.dests[0].availability.breaker.open(errDeferred, r.now())
		time.Sleep(2 * deferDelay)
		rec := outrider.Record{Event: outrider.Event{AggregateType: "part", Type: "Made", Key: "part"}, Row: "1"}
		for _, c := range []struct {
			what   string
			change func(*worker)
			left   int
		}{
			{"room", func(*worker) {}, 1},
			{"no room", func(wk *worker) { wk.fetches.budgetRefused() }, 0},
			{"a store that waits", func(wk *worker) { wk.fetches.kinds[store.Fresh].awaitsSettle = true }, 0},
			{"a claim that bears no other", func(wk *worker) {
				wk.claims.add(&store.Claim{Kind: store.Due, Records: []outrider.Record{rec}, Exclusive: true}, 2, share{})
			}, 0},
		} {
			wk := (&membership{relay: r}).newWorker(r.dests[0], store.Lease{})
			k := wk.claims.add(&store.Claim{Records: []outrider.Record{rec}}, 1, share{})
			k.stage = stageStarted
			c.change(wk)
			if wk.makeRoom(); k.unsent != c.left {
				t.Errorf("with %s %d are left to be sent", c.what, k.unsent)
			}
		}
	})
}
