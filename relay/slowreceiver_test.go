package relay

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/fanout"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
)

// slowReceiver has the slots and the timeout of one instance of a listener.
type slowReceiver struct {
	took  func(sink.Message) time.Duration
	slots chan struct{}

	mu          sync.Mutex
	delivered   []string
	interrupted int
}

func newSlowReceiver(took func(sink.Message) time.Duration) *slowReceiver {
	return &slowReceiver{took: took, slots: make(chan struct{}, 8)}
}

func always(d time.Duration) func(sink.Message) time.Duration {
	return func(sink.Message) time.Duration { return d }
}

func (r *slowReceiver) serve(c *Config) {
	d := &c.Destinations[0]
	d.Sink, d.PublishTimeout, d.Limits.Concurrency = r, 15*time.Minute, cap(r.slots)
}

func (*slowReceiver) Capabilities() sink.Capabilities { return sink.Capabilities{Order: true} }
func (*slowReceiver) Close(context.Context) error     { return nil }

func (r *slowReceiver) Publish(ctx context.Context, b sink.Batch) {
	fanout.Publish(ctx, b, cap(r.slots), errors.New("not started"), func(i int) sink.Result {
		r.slots <- struct{}{}
		defer func() { <-r.slots }()
		if !b.MaySend() {
			return sink.LeaseExpired()
		}
		sleep(ctx, r.took(b.Messages[i]))
		r.mu.Lock()
		defer r.mu.Unlock()
		if ctx.Err() != nil {
			r.interrupted++
			return answer(sink.Unknown, sink.ClassStopped)
		}
		r.delivered = append(r.delivered, b.Messages[i].ID)
		return memsink.Deliver
	})
}

func (r *slowReceiver) counts() (delivered, interrupted int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.delivered), r.interrupted
}

func TestRecoveryInterruptsNoSlowCall(t *testing.T) {
	for _, c := range []struct {
		events int
		took   time.Duration
	}{{20, 10 * time.Second}, {20, 2 * time.Minute}, {60, 7 * time.Second}} {
		inWorld(t, memsink.Config{}, func(w *world) {
			w.add(many(c.events, c.events)...)
			crashed := w.start(newSlowReceiver(always(c.took)).serve)
			time.Sleep(time.Second)
			w.kill(crashed)

			receiver := newSlowReceiver(always(c.took))
			w.events = newEventLog()
			survivor := w.start(receiver.serve)
			rounds := (c.events + 7) / 8
			time.Sleep(20*isolationTime + time.Duration(rounds)*c.took + 5*time.Second)
			if delivered, interrupted := receiver.counts(); delivered != c.events || interrupted > 0 {
				t.Errorf("%d calls of %v: %d were delivered, and %d interrupted", c.events, c.took, delivered, interrupted)
			}
			survivor.end()
			if slices.Contains(w.events.circuit, CircuitOpen) {
				t.Errorf("%d calls of %v have opened the breaker", c.events, c.took)
			}
		})
	}
}

func TestHangingSuspectBlocksOthersOnlyDuringItsIsolation(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		took := func(m sink.Message) time.Duration { return map[string]time.Duration{"hangs": 10 * time.Minute}[m.Key] }
		w.add("hangs")
		crashed := w.start(newSlowReceiver(took).serve)
		time.Sleep(time.Second / 2)
		w.kill(crashed)

		receiver := newSlowReceiver(took)
		w.start(receiver.serve)
		time.Sleep(3 * time.Second)
		w.add("other")
		for _, want := range []int{0, 1} {
			time.Sleep(time.Second)
			if delivered, interrupted := receiver.counts(); delivered != want || interrupted > 0 {
				t.Errorf("%d events were delivered, want %d; %d were interrupted", delivered, want, interrupted)
			}
			time.Sleep(isolationTime)
		}
	})
}

func TestNewRelayGetsItsShareOfASlowBacklog(t *testing.T) {
	costly(t)
	varied := func(m sink.Message) time.Duration {
		return time.Duration(crc32.ChecksumIEEE([]byte(m.ID))%2000) * time.Millisecond
	}
	for name, c := range map[string]struct {
		keys int
		took func(sink.Message) time.Duration
	}{
		"one second": {1000, always(time.Second)},
		"few keys":   {40, always(time.Second)},
		"200 ms":     {1000, always(200 * time.Millisecond)},
		"varied":     {1000, varied},
	} {
		for _, after := range []time.Duration{2 * time.Second, 15 * time.Second, 41 * time.Second} {
			inWorld(t, memsink.Config{}, func(w *world) {
				first, second := newSlowReceiver(c.took), newSlowReceiver(c.took)
				w.add(many(3000, c.keys)...)
				a := w.start(first.serve)
				time.Sleep(after)
				b := w.start(second.serve)
				time.Sleep(15 * time.Second)
				if n, _ := second.counts(); n == 0 || b.Health().Destinations[0].Lanes != 32 {
					t.Errorf("%s, after %v: the new relay has %d lanes, and has delivered %d events", name, after, b.Health().Destinations[0].Lanes, n)
				}
				time.Sleep(10 * time.Minute)
				a.end()
				b.end()
				all := slices.Concat(first.delivered, second.delivered)
				if distinct := slices.Compact(slices.Sorted(slices.Values(all))); len(all) != 3000 || len(distinct) != 3000 || first.interrupted > 0 {
					t.Errorf("%s, after %v: %d deliveries of %d events, and %d interruptions", name, after, len(all), len(distinct), first.interrupted)
				}
			})
		}
	}
}
