package relay

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
)

// receiver is a webhook with a response time and a limit of concurrent requests.
type receiver struct {
	sink.Sink
	latency  atomic.Int64
	canceled atomic.Int64 // requests that were cut off
	slots    chan struct{}
}

// Publish queues messages for a slot, and checks MaySend when it has one, as httpsink does.
func (r *receiver) Publish(ctx context.Context, b sink.Batch) {
	q, done := sink.NewQueue(b), make(chan func())
	for open := 0; q.Left() > 0; {
		for ; open < 64; open++ {
			i, ok := q.NextToSend()
			if !ok {
				break
			}
			go func() {
				r.slots <- struct{}{}
				var result sink.Result
				r.Sink.Publish(ctx, sink.Batch{Messages: b.Messages[i : i+1], LeaseValid: b.LeaseValid, Report: func(_ int, res sink.Result) { result = res }})
				<-r.slots
				done <- func() { q.Done(i, result) }
			}()
		}
		if open > 0 {
			(<-done)()
			open--
		}
	}
}

// use makes it the sink of a relay.
func (r *receiver) use(cfg *Config) {
	d := &cfg.Destinations[0]
	d.Sink, d.Limits = r, Limits{Concurrency: cap(r.slots), ConcurrencySetting: "max_per_host", ConcurrencyValue: cap(r.slots)}
}

func withReceiver(t *testing.T, latency time.Duration, concurrency int, f func(*world, *receiver)) {
	t.Helper()
	r := &receiver{}
	r.latency.Store(int64(latency))
	inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, _ sink.Message) sink.Result {
		if sleep(ctx, time.Duration(r.latency.Load())); ctx.Err() != nil {
			r.canceled.Add(1)
		}
		return memsink.Deliver
	}}, func(w *world) {
		r.Sink, r.slots = w.sink, make(chan struct{}, concurrency)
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
	costly(t)
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		keys        []string
		latency     time.Duration
		concurrency int
		usable      int           // by these keys
		fastFor     time.Duration // the receiver responds within a millisecond at first
		trickle     bool
		configure   func(*Config)
	}{
		"one key":                   {keys: many(1500, 1), latency: 200 * ms, concurrency: 64, usable: 1},
		"one key, 20 ms":            {keys: many(4000, 1), latency: 20 * ms, concurrency: 64, usable: 1},
		"one key, 2 s":              {keys: many(1500, 1), latency: 2000 * ms, concurrency: 64, usable: 1},
		"one key slows down":        {keys: many(3000, 1), latency: 200 * ms, concurrency: 64, usable: 1, fastFor: 1500 * ms},
		"five keys":                 {keys: many(3000, 5), latency: 200 * ms, concurrency: 64, usable: 5},
		"ten keys in turn":          {keys: clustered(4000, 10), latency: 200 * ms, concurrency: 64, usable: 10},
		"many keys":                 {keys: many(3500, 3500), latency: 200 * ms, concurrency: 8},
		"unordered":                 {keys: make([]string, 3500), latency: 200 * ms, concurrency: 8},
		"keys in a few slots":       {keys: many(3500, 100), latency: 200 * ms, concurrency: 8},
		"short keys in a few slots": {keys: many(3500, 500), latency: 200 * ms, concurrency: 8},
		"keys in many slots":        {keys: many(4000, 100), latency: 1500 * ms, concurrency: 64, usable: 56}, // a key is idle between its claims
		"two slots":                 {keys: many(2400, 2400), latency: 1500 * ms, concurrency: 2},
		"two slots, 5 s":            {keys: many(500, 500), latency: 5000 * ms, concurrency: 2},
		"two slots, new events":     {keys: many(2400, 2400), latency: 1500 * ms, concurrency: 2, trickle: true},
		"700 ms, new events":        {keys: many(2400, 2400), latency: 700 * ms, concurrency: 16, trickle: true},
		"many slots":                {keys: many(4000, 4000), latency: 1500 * ms, concurrency: 64, trickle: true},
		"many keys slow down":       {keys: many(2400, 2400), latency: 1500 * ms, concurrency: 2, fastFor: 800 * ms},
		"unknown concurrency": {keys: many(2400, 2400), latency: 1500 * ms, concurrency: 2,
			configure: func(cfg *Config) { cfg.Destinations[0].Limits = Limits{} }},
		"few exceptions": {keys: many(2400, 2400), latency: 1500 * ms, concurrency: 2,
			configure: func(cfg *Config) { cfg.MaxRecords, cfg.MaxExceptions = 500, 100 }},
	} {
		t.Run(name, func(t *testing.T) {
			withReceiver(t, c.latency, c.concurrency, func(w *world, to *receiver) {
				keys, ids := slices.Clone(c.keys), w.add(c.keys...)
				if c.fastFor > 0 {
					to.latency.Store(int64(ms))
				}
				var retries atomic.Int64
				r := w.start(func(cfg *Config) {
					to.use(cfg)
					cfg.Hooks.Event = func(_ string, _ *outrider.Record, o EventOutcome) {
						if o.Outcome == Retried {
							retries.Add(1)
						}
					}
					if c.configure != nil {
						c.configure(cfg)
					}
				})
				time.Sleep(c.fastFor)
				to.latency.Store(int64(c.latency))
				before, step := w.sink.Len(), max(7500*ms, 5*c.latency)
				for n := range 8 { // longer than publish_timeout
					arrived := w.sink.Len()
					if c.trickle {
						keys = append(keys, fmt.Sprint("new", n))
						ids = append(ids, w.add(keys[len(keys)-1])...)
					}
					time.Sleep(step)
					if saved := len(ids) - w.undelivered(); saved < arrived {
						t.Fatalf("%d events are saved; %v ago, %d had arrived", saved, step, arrived)
					}
				}
				got, want := w.sink.Len()-before, cmp.Or(c.usable, c.concurrency)*int(8*step/c.latency)
				if got < want*92/100 {
					t.Errorf("%d events have arrived, although the receiver could take %d", got, want)
				}
				if to.canceled.Load()+retries.Load() > 0 {
					t.Errorf("%d requests were canceled, and %d retries reported", to.canceled.Load(), retries.Load())
				}
				to.latency.Store(int64(ms))
				w.wait(len(ids), time.Minute)
				r.end()
				w.mustArriveInOrder(keys, ids, 0)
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
		r := w.start(func(cfg *Config) { to.use(cfg); n.hook(cfg) })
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
	costly(t)
	for _, c := range []struct {
		keys    int
		latency time.Duration
		commits int64
	}{{1, time.Millisecond, 24}, {100, time.Millisecond, 5}, {12_000, time.Millisecond, 5}} {
		t.Run(fmt.Sprint(c.keys, " keys at ", c.latency), func(t *testing.T) {
			withReceiver(t, c.latency, 64, func(w *world, to *receiver) {
				ids := w.add(many(12_000, c.keys)...)
				var n settleCounter
				r := w.start(func(cfg *Config) { to.use(cfg); n.hook(cfg) })
				w.wait(len(ids), time.Minute)
				r.end()
				if got := n.commits.Load(); got > c.commits || n.settled.Load() != int64(len(ids)) {
					t.Errorf("%d commits settled %d events; want at most %d for %d", got, n.settled.Load(), c.commits, len(ids))
				}
			})
		})
	}
}
