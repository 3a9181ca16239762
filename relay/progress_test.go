package relay

import (
	"context"
	"errors"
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

// These are messages and moments that have stopped a destination which was well.

// badAnswers has a sink deliver all but keys that begin with "bad".
func badAnswers(a sink.Result) memsink.Config {
	return memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if strings.HasPrefix(m.Key, "bad") {
			return a
		}
		return memsink.Deliver
	}}
}

// comes waits until so many messages have arrived.
func (w *world) comes(n int, most time.Duration) {
	w.t.Helper()
	for from := time.Now(); w.sink.Len() < n; time.Sleep(time.Second) {
		if time.Since(from) > most {
			w.t.Errorf("after %v %d of %d have arrived", most, w.sink.Len(), n)
			return
		}
	}
}

// What a key has beyond its share comes when the claim is settled in which it was found,
// and that has a message that cannot be delivered.
func TestBurstBehindOneBadMessage(t *testing.T) {
	inWorld(t, badAnswers(unreachable), func(w *world) {
		w.start()
		time.Sleep(time.Second)
		keys := []string{"bad"}
		for range 3000 {
			keys = append(keys, "burst")
		}
		w.add(keys...)
		w.comes(3000, time.Hour)
	})
}

// A relay gives lanes back to another one and does not hear that it has; the other one
// leaves again. All lanes are served.
func TestLostAnswerOfAReleaseBesideOneThatLeaves(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		w.start(func(c *Config) { c.Gate = NewGate() })
		time.Sleep(2 * time.Second)
		lost := make(chan struct{})
		var once sync.Once
		w.store.SetFaults(nil, func(_ context.Context, op memstore.Op) error {
			var err error
			if op == memstore.OpRelease {
				once.Do(func() {
					close(lost)
					err = errors.New("connection reset by peer")
				})
			}
			return err
		})
		b := w.start(func(c *Config) { c.Gate = NewGate() })
		<-lost
		b.end()
		w.add(many(200, 200)...)
		w.comes(200, time.Hour)
	})
}

// One event takes all the room that its destination has, and cannot be delivered.
func TestLargeEventForAPartThatIsDown(t *testing.T) {
	costly(t)
	inWorld(t, badAnswers(unreachable), func(w *world) {
		w.start(func(c *Config) { c.MaxBytes, c.MaxBytesInFlight = 1<<20, 1<<20 })
		tx := w.store.Begin()
		if _, err := tx.Add(outrider.Event{AggregateType: "order", AggregateID: "1", Type: "T", Key: "bad", Payload: make([]byte, 1<<20)}); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for i := range 1800 {
			w.add(fmt.Sprint("rest", i%20))
			time.Sleep(time.Second)
		}
		w.comes(1800, 5*time.Minute)
	})
}

// hanging is a sink whose Publish does not return with some messages.
type hanging struct {
	*memsink.Sink
	free chan struct{}
}

func (s hanging) Publish(ctx context.Context, b sink.Batch) {
	for i := range b.Messages {
		if b.Messages[i].Key == "bad" {
			<-s.free
		}
	}
	s.Sink.Publish(ctx, b)
}

// A message that the sink does not return with is found among those that were sent with
// it, and given up before no call can be begun any more. They all arrive.
func TestMessageThatHangs(t *testing.T) {
	long(t)
	inWorld(t, memsink.Config{}, func(w *world) {
		free := make(chan struct{})
		w.start(func(c *Config) { c.Destinations[0].Sink = hanging{w.sink, free} })
		ids := w.add(append([]string{"bad"}, many(20, 20)...)...)
		for i := range 3600 {
			w.add(fmt.Sprint("rest", i%20))
			time.Sleep(time.Second)
		}
		w.comes(3620, 10*time.Minute)
		if e := w.entries()[ids[0]]; e.Class != string(sink.ClassTimeout) {
			t.Errorf("the one that hangs is %+v", e)
		}
		close(free)
		time.Sleep(time.Hour)
	})
}

// After an outage a message that is not taken is not the only one that is tried.
func TestOneMessageIsNotTakenAfterAnOutage(t *testing.T) {
	for _, class := range []sink.Class{sink.ClassOther, sink.ClassStopped, sink.ClassTimeout, sink.ClassAuth} {
		t.Run(string(class), func(t *testing.T) {
			var down atomic.Bool
			inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
				switch {
				case m.Key == "bad":
					return answer(sink.NotSent, class)
				case down.Load():
					return unreachable
				}
				return memsink.Deliver
			}}, func(w *world) {
				w.start()
				time.Sleep(time.Second)
				down.Store(true)
				w.add(append([]string{"bad"}, many(10, 10)...)...)
				time.Sleep(10 * time.Minute)
				down.Store(false)
				w.comes(10, time.Hour)
			})
		})
	}
}

// Without a limit of exceptions room is made as with one.
func TestBurstForAPartWithoutALimit(t *testing.T) {
	long(t)
	besidePart(t, false, 0, unreachable, func(w *world, p *patchy) {
		w.start(func(c *Config) { c.MaxExceptions = -1 })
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

// A few messages without an answer leave a backlog its pace.
func TestBacklogBesideSilence(t *testing.T) {
	costly(t)
	inWorld(t, memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if strings.HasPrefix(m.Key, "bad") {
			<-ctx.Done()
			return silent
		}
		return memsink.Deliver
	}}, func(w *world) {
		const n = 20_000
		keys := many(n, 2000)
		for i := 7; i < n; i += 1000 {
			keys[i] = fmt.Sprint("bad", i)
		}
		w.add(keys...)
		w.start(func(c *Config) { c.MaxRecords, c.MaxRecordsInFlight = 1000, 1500 })
		w.comes(n-n/1000, 2*time.Minute)
	})
}

// The same where nothing else is to be sent meanwhile, and with one after another: enough
// calls are left for others.
func TestMessagesThatHangLeaveRoom(t *testing.T) {
	long(t)
	inWorld(t, memsink.Config{}, func(w *world) {
		free := make(chan struct{})
		w.start(func(c *Config) { c.Destinations[0].Sink, c.Destinations[0].Order = hanging{w.sink, free}, Skip })
		w.add("bad")
		time.Sleep(30 * time.Minute)
		sent := 0
		for range 3 {
			for i := range 1800 {
				w.add(fmt.Sprint("rest", i%20))
				time.Sleep(time.Second)
			}
			sent += 1800
			w.comes(sent, time.Hour)
			w.add("bad")
		}
		close(free)
		time.Sleep(time.Hour)
	})
}

// tardy is a sink whose calls return long after their time, while a part of it is away.
type tardy struct {
	*memsink.Sink
	till time.Time
}

func (s tardy) Publish(ctx context.Context, b sink.Batch) {
	for i := range b.Messages {
		if b.Messages[i].Key == "bad" && time.Now().Before(s.till) {
			time.Sleep(50 * time.Second)
			for j := range b.Messages {
				b.Report(j, unreachable)
			}
			return
		}
	}
	s.Sink.Publish(ctx, b)
}

// Calls that return, if late, are no reason to give a message up.
func TestCallsThatReturnLate(t *testing.T) {
	costly(t)
	inWorld(t, memsink.Config{}, func(w *world) {
		w.start(func(c *Config) { c.Destinations[0].Sink = tardy{w.sink, time.Now().Add(10 * time.Minute)} })
		ids := w.add("bad")
		for range 3600 {
			w.add("rest")
			time.Sleep(time.Second)
		}
		w.mustBe(store.Published, ids...)
	})
}
