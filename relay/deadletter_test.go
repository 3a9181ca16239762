package relay

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// withLetters runs a relay whose destination refuses what is of a key that begins with bad.
func withLetters(t *testing.T, letters memsink.Config, order Order, f func(w *world, letters *memsink.Sink)) {
	t.Helper()
	inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if strings.HasPrefix(m.Key, "bad") || m.Key == "" {
			return answer(sink.Retry, sink.ClassRefused)
		}
		return memsink.Deliver
	}}, func(w *world) {
		dead := memsink.New(letters)
		r := w.start(func(c *Config) {
			d := &c.Destinations[0]
			d.Order, d.Retry = order, Retry{Immediate: -1, Base: time.Second, Cap: time.Second, MaxAttempts: 3}
			d.DeadLetters = &DeadLetters{Sink: dead, To: func(r *outrider.Record) (string, error) {
				if r.Key == "bad-lost" {
					return "", errors.New("it has no place")
				}
				return r.AggregateType + "-dead", nil
			}}
		})
		f(w, dead)
		r.end()
	})
}

func TestDeadLetters(t *testing.T) {
	withLetters(t, memsink.Config{}, Block, func(w *world, letters *memsink.Sink) {
		ids := w.add("bad", "bad", "good", "", "bad-lost")
		time.Sleep(time.Minute)
		w.mustBe(store.Failed, ids[0], ids[3], ids[4])
		got := letters.Messages()
		if len(got) != 2 {
			t.Fatalf("%d letters, want one each for the event and the one without a key", len(got))
		}
		for _, m := range got {
			if m.To != "order-dead" || (m.ID != ids[0] && m.ID != ids[3]) || m.Headers["dead_letter_attempts"] != "3" ||
				m.Headers["dead_letter_class"] != "refused" || m.Headers["dead_letter_error"] != "as scripted" || m.Headers["dead_letter_destination"] != "out" {
				t.Errorf("a letter to %q of %s with %v", m.To, m.ID, m.Headers)
			}
		}
		if e := w.entries()[ids[0]]; e.Message != "as scripted" {
			t.Errorf("one with a letter says %q", e.Message)
		}
		if e := w.entries()[ids[4]]; e.Message != "as scripted (dead letter not delivered: it has no place)" {
			t.Errorf("one without a letter says %q", e.Message)
		}
	})
}

// While no letter can be delivered, its event is not given up.
func TestDeadLettersAreAway(t *testing.T) {
	withLetters(t, memsink.Config{}, Block, func(w *world, letters *memsink.Sink) {
		letters.Break(errors.New("no connection"))
		ids := w.add("bad", "")
		time.Sleep(time.Minute)
		w.mustBe(store.Waiting, ids...)
		w.add("good") // nobody else waits
		w.wait(1, time.Second)
		letters.Mend()
		time.Sleep(time.Minute)
		w.mustBe(store.Failed, ids...)
		if n := letters.Len(); n != 2 {
			t.Errorf("%d letters", n)
		}
	})
	// The same where its key has gone on without it.
	withLetters(t, memsink.Config{}, Skip, func(w *world, letters *memsink.Sink) {
		letters.Break(errors.New("no connection"))
		ids := w.add("bad", "bad")
		time.Sleep(time.Minute)
		w.mustBe(store.Waiting, ids[0])
		letters.Mend()
		time.Sleep(time.Minute)
		w.mustBe(store.Failed, ids...)
		if n := letters.Len(); n != 2 {
			t.Errorf("%d letters", n)
		}
	})
}

// A sink that does not return from a letter holds nobody else up for long.
func TestDeadLettersHang(t *testing.T) {
	costly(t)
	var until atomic.Int64
	withLetters(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if m.Key == "bad" {
			time.Sleep(time.Duration(until.Load()))
		}
		return memsink.Deliver
	}}, Block, func(w *world, letters *memsink.Sink) {
		until.Store(int64(time.Hour))
		ids := w.add("bad", "bad-1", "bad-2", "bad-3", "bad-4", "bad-5", "bad-6", "bad-7", "bad-8")
		time.Sleep(5 * time.Second)
		w.add("good")
		w.wait(1, time.Minute)
		time.Sleep(2 * time.Minute) // two pauses: whose letter hangs has its turn behind the others
		w.mustBe(store.Failed, ids[1:]...)
		until.Store(0)
		time.Sleep(time.Hour)
		w.mustBe(store.Failed, ids...)
	})
}

// An event that kills its process has no letter, and with order skip its key goes on.
func TestKillerHasNoLetter(t *testing.T) {
	var killer atomic.Value
	var deaths atomic.Int64
	inWorld(t, memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if m.ID == killer.Load() {
			deaths.Add(1)
			<-ctx.Done()
			return answer(sink.Unknown, sink.ClassStopped)
		}
		return memsink.Deliver
	}}, func(w *world) {
		letters := memsink.New(memsink.Config{})
		ids := w.add("k", "k")
		killer.Store(ids[0])
		start := func() *running {
			return w.start(func(c *Config) {
				c.Destinations[0].Order, c.Destinations[0].DeadLetters = Skip, &DeadLetters{Sink: letters}
			})
		}
		for n := int64(1); n <= 20 && w.entries()[ids[0]].State != store.Failed; n++ {
			r := start()
			for i := 0; i < 100 && deaths.Load() < n && w.entries()[ids[0]].State != store.Failed; i++ {
				time.Sleep(100 * time.Millisecond)
			}
			w.kill(r)
			time.Sleep(3 * time.Second)
		}
		r := start()
		w.wait(1, time.Minute)
		w.mustBe(store.Failed, ids[0])
		w.mustBe(store.Published, ids[1])
		if n := letters.Len(); n != 0 {
			t.Errorf("%d letters", n)
		}
		r.end()
	})
}
