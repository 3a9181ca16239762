package relay

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
)

// receiver is a webhook with a response time and a limit of concurrent requests.
type receiver struct {
	latency atomic.Int64
	slots   chan struct{}
}

func withReceiver(t *testing.T, latency time.Duration, concurrency int, f func(*world, *receiver)) {
	t.Helper()
	r := &receiver{}
	r.latency.Store(int64(latency))
	inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, _ sink.Message) sink.Result {
		r.slots <- struct{}{}
		defer func() { <-r.slots }()
		sleep(ctx, time.Duration(r.latency.Load()))
		return memsink.Deliver
	}}, func(w *world) {
		r.slots = make(chan struct{}, concurrency)
		f(w, r)
	})
}

// settleCounter counts the commits of a relay, and the events that they settle.
type settleCounter struct{ commits, settled atomic.Int64 }

func (n *settleCounter) hook(c *Config) {
	c.Hooks.Settle = func(_ string, events int, _ time.Duration) {
		n.commits.Add(1)
		n.settled.Add(int64(events))
	}
}

// clustered is like many, with the events of each key next to each other.
func clustered(n, keys int) []string { return slices.Sorted(slices.Values(many(n, keys))) }

func TestProgressIsSavedWithinSecondsAtASlowReceiver(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		keys        []string
		latency     time.Duration
		concurrency int
		from        time.Duration // the first two claims of many keys have the configured size
		perSecond   int           // what the receiver can take
	}{
		"one key":             {many(1500, 1), 200 * ms, 64, 0, 5},
		"one key, 20 ms":      {many(3000, 1), 20 * ms, 64, 0, 50},
		"one key, 2 s":        {many(1500, 1), 2000 * ms, 64, 0, 0},
		"five keys":           {many(3000, 5), 200 * ms, 64, 0, 25},
		"ten keys in turn":    {clustered(3000, 10), 200 * ms, 64, 0, 50},
		"many keys":           {many(3500, 3500), 200 * ms, 8, 52 * time.Second, 40},
		"unordered":           {make([]string, 3500), 200 * ms, 8, 52 * time.Second, 40},
		"keys in a few slots": {many(3500, 100), 200 * ms, 8, 52 * time.Second, 40},
	} {
		t.Run(name, func(t *testing.T) {
			withReceiver(t, c.latency, c.concurrency, func(w *world, _ *receiver) {
				ids := w.add(c.keys...)
				r := w.start(func(cfg *Config) {
					if c.from > 0 {
						cfg.MaxRecords = 1000
					}
				})
				time.Sleep(c.from)
				for range 4 {
					arrived := w.sink.Len()
					time.Sleep(max(6*time.Second, 5*c.latency))
					if saved := len(ids) - w.undelivered(); saved < arrived {
						t.Fatalf("%d events are saved; six seconds ago, %d had arrived", saved, arrived)
					}
				}
				if want := c.perSecond * int((c.from + 24*time.Second).Seconds()); w.sink.Len() < want*95/100 {
					t.Errorf("%d events have arrived, although the receiver could take %d", w.sink.Len(), want)
				}
				r.end()
			})
		})
	}
}

func (w *world) undelivered() int {
	w.t.Helper()
	s, err := w.store.Status(context.Background())
	if err != nil {
		w.t.Fatal(err)
	}
	d := s.Destinations[0]
	return int(d.Pending.N + d.Publishing.N + d.Waiting.N)
}

func TestClaimsGrowAgainWhenTheReceiverRecovers(t *testing.T) {
	withReceiver(t, 200*time.Millisecond, 64, func(w *world, to *receiver) {
		keys := many(5000, 1)
		ids := w.add(keys...)
		var n settleCounter
		r := w.start(n.hook)
		time.Sleep(20 * time.Second)
		before := n.commits.Load()
		to.latency.Store(int64(time.Millisecond))
		w.wait(len(ids), time.Minute)
		if got := n.commits.Load() - before; got > 14 { // two for each of five full claims, and two small ones
			t.Errorf("%d commits after the recovery", got)
		}
		r.end()
		w.mustArriveInOrder(keys, ids, 0)
	})
}

// The limits are the commits of a relay whose claims always have the configured size.
func TestFastDrainsGetNoFurtherCommits(t *testing.T) {
	for _, c := range []struct {
		keys    int
		latency time.Duration
		commits int64
	}{{1, time.Millisecond, 24}, {100, time.Millisecond, 5}, {12_000, time.Millisecond, 5}} {
		t.Run(fmt.Sprint(c.keys, " keys at ", c.latency), func(t *testing.T) {
			withReceiver(t, c.latency, 64, func(w *world, _ *receiver) {
				ids := w.add(many(12_000, c.keys)...)
				var n settleCounter
				r := w.start(n.hook)
				w.wait(len(ids), time.Minute)
				r.end()
				if got := n.commits.Load(); got > c.commits || n.settled.Load() != int64(len(ids)) {
					t.Errorf("%d commits settled %d events; want at most %d for %d", got, n.settled.Load(), c.commits, len(ids))
				}
			})
		})
	}
}
