package relay

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// A destination that wants to be left alone is not waited for at a stop, and gets nothing more.
func TestStopBesideAThrottledDestination(t *testing.T) {
	var tries atomic.Int32
	inWorld(t, memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		tries.Add(1)
		r := answer(sink.Retry, sink.ClassThrottled)
		r.RetryAfter = 10 * time.Second
		return r
	}}, func(w *world) {
		r := w.start()
		w.add("a", "b", "c")
		time.Sleep(5 * time.Second)
		before, began := tries.Load(), time.Now()
		r.end()
		if took := time.Since(began); took > 5*time.Second || tries.Load() != before {
			t.Errorf("the stop took %v, with %d more messages", took, tries.Load()-before)
		}
	})
}

// Some events have a policy of their own.
func TestRetriesOfSomeEvents(t *testing.T) {
	costly(t)
	var tries *attempts
	inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		tries.note(m.Key)
		return answer(sink.Retry, sink.ClassRefused)
	}}, func(w *world) {
		tries = newAttempts()
		r := w.start(func(c *Config) {
			of := func(key string) func(*outrider.Record) bool {
				return func(r *outrider.Record) bool { return r.Key == key }
			}
			c.Destinations[0].Retry = Retry{MaxAttempts: 3, Immediate: -1, Base: time.Second}
			c.Destinations[0].Retries = []RetryRule{{Match: of("b"), Retry: Retry{MaxAttempts: 2, Immediate: -1, Base: time.Minute}}, {Match: of("b")}, {Match: of("c")}}
		})
		ids := w.add("a", "b", "c")
		w.advance(70 * time.Minute) // the default delays add up to 48 to 66 minutes, depending on their jitter
		w.mustBe(store.Failed, ids...)
		a, b, c := tries.of("a"), tries.of("b"), tries.of("c")
		if len(a) != 3 || len(b) != 2 || len(c) != 20 {
			t.Fatalf("%d, %d and %d tries, want 3, 2 and 20", len(a), len(b), len(c))
		}
		if d := b[1] - b[0]; d < time.Minute {
			t.Errorf("tried again after %v, and not a minute", d)
		}
		r.end()
	})
}
