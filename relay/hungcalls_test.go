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

// hangAll is a sink whose Publish does not return with messages of keys that begin with "bad".
type hangAll struct {
	*memsink.Sink
	free chan struct{}
}

func (s hangAll) Publish(ctx context.Context, b sink.Batch) {
	for i := range b.Messages {
		if strings.HasPrefix(b.Messages[i].Key, "bad") {
			<-s.free
			return
		}
	}
	s.Sink.Publish(ctx, b)
}

// Several messages that the sink does not return with, at once or one after the other,
// stop no others for good: each is found and given up.
func TestSeveralMessagesThatHang(t *testing.T) {
	long(t)
	for _, noOrder := range []bool{false, true} {
		for _, apart := range []bool{false, true} {
			t.Run(fmt.Sprint("calls wait: ", noOrder, " one by one: ", apart), func(t *testing.T) {
				inWorld(t, memsink.Config{NoOrderInFlight: noOrder}, func(w *world) {
					free := make(chan struct{})
					w.start(func(c *Config) { c.Destinations[0].Sink = hangAll{w.sink, free} })
					time.Sleep(time.Second)
					if !apart {
						w.add(many(12, 12)...)
						var keys []string
						for i := range 12 {
							keys = append(keys, fmt.Sprint("bad", i))
						}
						w.add(keys...)
					}
					n, behind := 0, 0
					for i := range 7200 {
						if apart && i%60 == 0 && i < 12*60 {
							w.add(fmt.Sprint("bad", i))
						}
						w.add(fmt.Sprint("rest", i%20))
						n++
						time.Sleep(time.Second)
						behind = max(behind, n-w.sink.Len())
					}
					if behind > 1500 { // events, one a second
						t.Errorf("the others were behind by up to %d", behind)
					}
					if !apart {
						n += 12
					}
					w.comes(n, 10*time.Minute)
					close(free)
					time.Sleep(time.Hour)
				})
			})
		}
	}
}

// Lanes cannot be given back, and a part of the destination is silent. Each try has the
// lease stand still for as long as a message may take: they become rare.
func TestReleaseThatFailsBesideSilence(t *testing.T) {
	long(t)
	p := &patchy{at: map[string]time.Time{}}
	inWorld(t, memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if strings.HasPrefix(m.Key, "bad") {
			<-ctx.Done()
			return silent
		}
		return p.decide(ctx, m)
	}}, func(w *world) {
		w.start(func(c *Config) { c.Gate = NewGate() })
		time.Sleep(2 * time.Second)
		var calls atomic.Int64
		w.store.SetFaults(func(_ context.Context, op memstore.Op) error {
			if op == memstore.OpRelease {
				if calls.Add(1)%2 == 1 { // not those that only ask what has become of it
					return errors.New("permission denied")
				}
			}
			return nil
		}, nil)
		w.start(func(c *Config) { c.Gate = NewGate() })
		born := map[string]time.Time{}
		for i := range 3600 {
			if i%5 == 0 {
				w.add(fmt.Sprint("bad", i%100))
			}
			born[w.add(fmt.Sprint("k", i%20))[0]] = time.Now()
			time.Sleep(time.Second)
		}
		w.store.SetFaults(nil, nil)
		time.Sleep(time.Minute)
		late, worst := 0, time.Duration(0)
		p.mu.Lock()
		for id, b := range born {
			d := p.at[id].Sub(b)
			if p.at[id].IsZero() {
				d = time.Hour
			}
			if d > 3*time.Second {
				late++
			}
			worst = max(worst, d)
		}
		p.mu.Unlock()
		if late > len(born)/5 {
			t.Errorf("%d of %d others were late, up to %v", late, len(born), worst)
		}
		for _, r := range w.relays {
			r.stop()
			r.Cut()
			<-r.done
		}
	})
}

// So many of them that each try of the others finds more: it takes a while, and then those
// get through all the same.
func TestManyMessagesThatHang(t *testing.T) {
	long(t)
	inWorld(t, memsink.Config{NoOrderInFlight: true}, func(w *world) {
		free := make(chan struct{})
		w.start(func(c *Config) { c.Destinations[0].Sink = hangAll{w.sink, free} })
		time.Sleep(time.Second)
		for i := range 70 {
			w.add(fmt.Sprint("bad", i))
		}
		for i := range 3 * 360 {
			w.add(fmt.Sprint("rest", i%20))
			time.Sleep(10 * time.Second)
		}
		w.comes(3*360, 48*time.Hour) // probes are chosen at random, and each one that hangs costs minutes
		close(free)
		time.Sleep(time.Hour)
	})
}
