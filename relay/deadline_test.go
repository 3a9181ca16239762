package relay

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// contextOnlySink obeys its context but does not check the lease.
type contextOnlySink struct{ sink.Sink }

func (s contextOnlySink) Publish(ctx context.Context, b sink.Batch) {
	b.LeaseValid = nil
	s.Sink.Publish(ctx, b)
}

func TestBatchStopsAtLeaseDeadline(t *testing.T) {
	const latency = 400 * time.Millisecond
	for name, test := range map[string]struct {
		overlap, contextOnly bool
		deadline             time.Duration
		duplicates           int
	}{
		"Sequential":  {deadline: 600 * time.Millisecond},
		"Overlapping": {overlap: true, deadline: 600 * time.Millisecond},
		"ContextOnly": {contextOnly: true, deadline: 10 * time.Second, duplicates: 1},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, memsink.Config{NoOrderInFlight: !test.overlap, Decide: func(context.Context, sink.Message) sink.Result {
				time.Sleep(latency)
				return memsink.Deliver
			}}, func(w *world) {
				keys := many(60, 1)
				ids := w.add(keys...)
				s := &cutOffStore{Store: w.store}
				r := w.start(func(c *Config) {
					c.Store = s
					d := &c.Destinations[0]
					d.Retry.MaxAttempts, d.SlowAfter = 1, time.Minute
					if test.contextOnly {
						d.Sink = contextOnlySink{w.sink}
					}
				})
				w.wait(1, time.Minute)
				s.renew.Store(true)
				time.Sleep(test.deadline + latency)
				before := w.sink.Len()
				time.Sleep(3 * time.Second)
				if n := w.sink.Len() - before; n != 0 {
					t.Errorf("%d requests started after the deadline", n)
				}
				s.renew.Store(false)
				time.Sleep(time.Minute)
				w.mustBe(store.Published, ids...)
				w.mustArriveInOrder(keys, ids, test.duplicates)
				r.end()
			})
		})
	}
}

func TestNoDeadLetterAfterLeaseDeadline(t *testing.T) {
	inWorld(t, memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		time.Sleep(2 * time.Second)
		return answer(sink.Reject, sink.ClassInvalid)
	}}, func(w *world) {
		ids := w.add("a")
		s, dead := &cutOffStore{Store: w.store}, memsink.New(memsink.Config{})
		r := w.start(func(c *Config) {
			c.Store = s
			c.Destinations[0].DeadLetters = &DeadLetters{Sink: contextOnlySink{dead}}
		})
		time.Sleep(500 * time.Millisecond)
		s.renew.Store(true)
		time.Sleep(5 * time.Second)
		if dead.Len() != 0 {
			t.Error("a dead-letter message was sent after the deadline")
		}
		s.renew.Store(false)
		time.Sleep(10 * time.Second)
		w.mustBe(store.Failed, ids...)
		if n := dead.Len(); n != 1 {
			t.Errorf("got %d dead-letter messages, want 1", n)
		}
		r.end()
	})
}
