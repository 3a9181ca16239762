package relay

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
)

// besidePart runs a world in which a part of the destination, where keys that begin with
// "part" go, gives an answer after some time, and never delivers.
func besidePart(t *testing.T, noOrder bool, after time.Duration, a sink.Result, f func(w *world, p *patchy)) {
	t.Helper()
	p := &patchy{at: map[string]time.Time{}}
	inWorld(t, memsink.Config{NoOrderInFlight: noOrder, Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if strings.HasPrefix(m.Key, "part") {
			end, _ := ctx.Deadline()
			p.patience.Store(int64(time.Until(end)))
			if sleep(ctx, after); ctx.Err() != nil {
				return answer(sink.Unknown, sink.ClassStopped)
			}
			return a
		}
		return p.decide(ctx, m)
	}}, func(w *world) {
		f(w, p)
		for _, r := range w.relays {
			r.stop()
			r.Cut()
			<-r.done
		}
	})
}

// goesOn has an event a second for the rest of the destination, and each arrives. How long
// that takes is a matter of chance: mostly one or two minutes, in 2 of 100 runs over five,
// nine at most in 450. Without what a test is about it is not before the end.
func (p *patchy) goesOn(w *world) {
	w.t.Helper()
	const d, most = 20 * time.Minute, 15 * time.Minute
	born := map[string]time.Time{}
	for n := 0; n < int(d/time.Second); n++ {
		born[w.add(fmt.Sprint("rest", n%20))[0]] = time.Now()
		time.Sleep(time.Second)
	}
	time.Sleep(most)
	p.mu.Lock()
	defer p.mu.Unlock()
	worst := time.Duration(0)
	for id, b := range born {
		at, ok := p.at[id]
		if !ok {
			at = time.Now()
		}
		worst = max(worst, at.Sub(b))
	}
	if worst > most {
		w.t.Errorf("of %d others one was late by %v, beside a part that is down", len(born), worst)
	}
}

var (
	unreachable = answer(sink.NotSent, sink.ClassUnreachable)
	silent      = answer(sink.Unknown, sink.ClassTimeout)
)

// All that is in hand goes to a part that is down, and nothing does after that: it makes
// room, or nobody would ever find out that the rest is well.
func TestBurstForAPartThatIsDown(t *testing.T) {
	long(t)
	besidePart(t, false, 0, unreachable, func(w *world, p *patchy) {
		w.start()
		time.Sleep(time.Second)
		for n := range 2 {
			var keys []string
			for i := range 40 {
				keys = append(keys, fmt.Sprint("part", n, "-", i))
			}
			w.add(keys...)
			time.Sleep(100 * time.Millisecond)
		}
		p.goesOn(w)
	})
}

// A burst of more keys for a part that is down than a page has, if not more than may wait:
// all of them make room.
func TestBurstOfPagesForAPartThatIsDown(t *testing.T) {
	long(t)
	besidePart(t, false, 0, unreachable, func(w *world, p *patchy) {
		w.start(func(c *Config) { c.MaxRecords, c.MaxExceptions = 30, 200 })
		time.Sleep(time.Second)
		var keys []string
		for i := range 195 {
			keys = append(keys, fmt.Sprint("part", i))
		}
		w.add(keys...)
		time.Sleep(time.Second)
		p.goesOn(w)
	})
}

// Behind a key that has failed once comes what was in hand at a death. It bears nothing
// beside it, so it waits for an event that goes to a part that is down: that one makes room.
func TestSuspectBesideAPartThatIsDown(t *testing.T) {
	costly(t)
	p, tries := &patchy{at: map[string]time.Time{}}, atomic.Int64{}
	inWorld(t, memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		switch m.Key {
		case "part":
			return unreachable
		case "k":
			switch tries.Add(1) {
			case 1: // in hand at the death
				<-ctx.Done()
				return answer(sink.Unknown, sink.ClassStopped)
			case 2:
				r := answer(sink.Retry, sink.ClassRefused)
				r.RetryAfter = 5 * time.Second
				return r
			}
		}
		return p.decide(ctx, m)
	}}, func(w *world) {
		gate := func(c *Config) { c.Gate = NewGate() }
		dead := w.start(gate)
		time.Sleep(time.Second)
		w.add("k", "k", "k")
		time.Sleep(500 * time.Millisecond)
		w.kill(dead)
		w.relays = nil
		r := w.start(gate)
		for tries.Load() < 2 {
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Second)
		w.add("part")
		time.Sleep(20 * time.Second)
		p.goesOn(w)
		r.stop()
		r.Cut()
		<-r.done
	})
}

// A relay joins while an event for a part that is down is all that the first one has in
// hand: lanes move all the same.
func TestJoinBesideAPartThatIsDown(t *testing.T) {
	long(t)
	besidePart(t, false, 0, unreachable, func(w *world, p *patchy) {
		w.start(func(c *Config) { c.Gate = NewGate() })
		time.Sleep(time.Second)
		w.add("part")
		time.Sleep(time.Second)
		w.start(func(c *Config) { c.Gate = NewGate() })
		time.Sleep(time.Second)
		p.goesOn(w)
	})
}

// A relay dies with messages that a silent part has: its successor sends them a few at a
// time with nothing beside, and does not wait for each as long as for others.
func TestDeathBesideAPartThatIsSilent(t *testing.T) {
	long(t)
	besidePart(t, false, 30*time.Second, silent, func(w *world, p *patchy) {
		gate := func(c *Config) { c.Gate = NewGate() }
		dead := w.start(gate)
		time.Sleep(time.Second)
		for i := range 30 {
			w.add(fmt.Sprint("part", i))
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep(3 * time.Second)
		w.kill(dead)
		w.relays = nil
		w.start(gate)
		p.goesOn(w)
	})
}

// A sixth of all messages have no answer from a sink whose calls wait for each other: the
// next call does not wait for them.
func TestSilentPartAndCallsThatWait(t *testing.T) {
	costly(t)
	besidePart(t, true, 5*time.Second, silent, func(w *world, p *patchy) {
		w.start()
		time.Sleep(time.Second)
		born := map[string]time.Time{}
		for i := range 900 {
			keys := []string{fmt.Sprint("part", i*2), fmt.Sprint("part", i*2+1)}
			for j := range 10 {
				keys = append(keys, fmt.Sprint("rest", (10*i+j)%1000))
			}
			for _, id := range w.add(keys...)[2:] {
				born[id] = time.Now()
			}
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		p.mu.Lock()
		defer p.mu.Unlock()
		for id, b := range born {
			if at, ok := p.at[id]; !ok || at.Sub(b) > 10*time.Second {
				t.Fatalf("of those that have an answer some were late by more than 10 s; %d of %d have arrived", len(p.at), len(born))
			}
		}
	})
}

// New events cannot be read for a while, beside a part that is silent. What has gathered
// meanwhile has more of its messages than a claim is settled without at once, and the next
// one must not gather as many while that one waits.
func TestPauseBesideAPartThatIsSilent(t *testing.T) {
	costly(t)
	for _, noOrder := range []bool{false, true} {
		besidePart(t, noOrder, 30*time.Second, silent, func(w *world, p *patchy) {
			w.start()
			time.Sleep(time.Second)
			born := map[string]time.Time{}
			for i := range 900 {
				if i == 300 {
					w.store.SetFaults(func(_ context.Context, op memstore.Op) error {
						if op == memstore.OpClaim {
							return errors.New("away")
						}
						return nil
					}, nil)
					time.AfterFunc(10*time.Second, func() { w.store.SetFaults(nil, nil) })
				}
				w.add(fmt.Sprint("part", i))
				for j := range 4 {
					id := w.add(fmt.Sprint("rest", (4*i+j)%200))[0]
					if i > 600 { // a minute later
						born[id] = time.Now()
					}
				}
				time.Sleep(200 * time.Millisecond)
			}
			time.Sleep(5 * time.Second)
			p.mu.Lock()
			defer p.mu.Unlock()
			late := 0
			for id, b := range born {
				if at, ok := p.at[id]; !ok || at.Sub(b) > 5*time.Second {
					late++
				}
			}
			if late > len(born)/20 {
				t.Errorf("calls wait %v: %d of %d others were late", noOrder, late, len(born))
			}
		})
	}
}
