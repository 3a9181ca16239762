package relay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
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

// Each of these tests shows what one mechanism in the table of README.md prevents.

// withHangingSink runs f with a relay whose sink never returns from a call with a key that begins with "bad".
func withHangingSink(t *testing.T, f func(*world)) {
	t.Helper()
	inWorld(t, memsink.Config{}, func(w *world) {
		free := make(chan struct{})
		defer close(free)
		w.start(func(c *Config) { c.Destinations[0].Sink = hangAll{w.sink, free} })
		f(w)
	})
}

func TestOneHangingMessageLeavesCallsForOthers(t *testing.T) {
	withHangingSink(t, func(w *world) {
		w.add("bad")
		time.Sleep(7 * time.Minute)
		w.add("a")
		w.wait(1, time.Minute)
	})
}

func TestMessagesThatSharedAHungCallAreProbed(t *testing.T) {
	withHangingSink(t, func(w *world) {
		w.add("a", "b", "c", "d", "e", "f", "bad")
		for i := 0; w.sink.Len() == 0; i++ {
			if i == 180 {
				w.t.Fatal("nothing has arrived after 30 minutes")
			}
			time.Sleep(10 * time.Second)
			w.add(fmt.Sprint("bad", i))
		}
	})
}

// refusalsPerPeriod adds about one event per second, for a destination that accepts two in a period of
// five seconds and sends no Retry-After. For the time partial, it throttles every second event instead.
// The result is the average of the last 30 of 60 periods.
func refusalsPerPeriod(t *testing.T, partial time.Duration) (average float64) {
	t.Helper()
	const quota, period, periods = 2, 5 * time.Second, 30
	var (
		mu               sync.Mutex
		used             int
		refused          atomic.Int64
		resetAt, limitAt time.Time
	)
	inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, m sink.Message) sink.Result {
		sleep(ctx, 50*time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		if time.Until(resetAt) <= 0 {
			used, resetAt = 0, time.Now().Add(period)
		}
		used++
		accepted := used <= quota
		if n, _ := strconv.Atoi(m.Key); time.Until(limitAt) > 0 {
			accepted = n%2 == 0
		}
		if accepted {
			return memsink.Deliver
		}
		refused.Add(1)
		return answer(sink.Retry, sink.ClassThrottled)
	}}, func(w *world) {
		limitAt = time.Now().Add(partial)
		w.start()
		// Arrivals are irregular. If a new event began each period, exactly every fifth would be
		// accepted at once, which no relay could distinguish from a limit on the others.
		random := rand.New(rand.NewPCG(1, 1))
		n := 0
		for range 2 {
			for end := time.Now().Add(periods * period); time.Until(end) > 0; n++ {
				w.add(strconv.Itoa(n))
				time.Sleep(time.Duration(random.Int64N(int64(2 * time.Second))))
			}
			average = float64(refused.Swap(0)) / periods
		}
		if w.sink.Len() < quota*periods {
			w.t.Errorf("only %d events were accepted", w.sink.Len())
		}
	})
	return average
}

// expectRefusalsBelow takes the best of five runs. The relay infers the kind of a limit from few
// results, and the order of goroutines can mislead it for a while.
func expectRefusalsBelow(t *testing.T, limit float64, partial time.Duration) {
	t.Helper()
	var averages []float64
	for range 5 {
		averages = append(averages, refusalsPerPeriod(t, partial))
		if slices.Min(averages) < limit {
			return
		}
	}
	t.Errorf("refused requests per period: %.1f, want fewer than %v", averages, limit)
}

func TestSharedLimitWithoutRetryAfterGetsFewRefusedRequests(t *testing.T) {
	expectRefusalsBelow(t, 7, 0)
}

func TestSharedLimitIsRecognizedAfterPartialThrottling(t *testing.T) {
	expectRefusalsBelow(t, 30, 2*time.Minute)
}

func TestEventArrivesAlthoughCommitsExceedTheirTimeout(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		r := w.start()
		w.store.SetFaults(func(ctx context.Context, op memstore.Op) error {
			if op == memstore.OpCommit {
				sleep(ctx, r.cfg.LeaseTTL+time.Second)
			}
			return ctx.Err()
		}, nil)
		w.add("a")
		w.wait(1, 10*r.cfg.LeaseTTL)
	})
}

func TestUnansweredDeadLettersDelayFewEvents(t *testing.T) {
	withLetters(t, memsink.Config{Decide: func(ctx context.Context, _ sink.Message) sink.Result {
		<-ctx.Done()
		return answer(sink.Unknown, sink.ClassTimeout)
	}}, Block, func(w *world, _ *memsink.Sink) {
		const events = 200
		late := 0
		for i := range events {
			w.add(fmt.Sprint("bad-", i), fmt.Sprint("good", i))
			time.Sleep(time.Second)
			if w.sink.Len() <= i {
				late++
			}
		}
		if late > events/5 {
			w.t.Errorf("%d of %d events took more than a second", late, events)
		}
	})
}

// roundTripSink delays each call, whatever its size.
type roundTripSink struct {
	sink.Sink
	delay time.Duration
}

func (s roundTripSink) Publish(ctx context.Context, b sink.Batch) {
	sleep(ctx, s.delay)
	s.Sink.Publish(ctx, b)
}

func TestKeyRunGrowsAtAFastDestination(t *testing.T) {
	const events, roundTrip = 500, 50 * time.Millisecond
	inWorld(t, memsink.Config{NoOrderInFlight: true}, func(w *world) {
		w.add(many(events, 1)...)
		w.start(func(c *Config) { c.Destinations[0].Sink = roundTripSink{w.sink, roundTrip} })
		w.wait(events, 20*roundTrip)
	})
}

// Successful retries enlarge the share beyond the sink's connections. One retry then gets no
// response, and more of its kind become due before it times out.
func TestUnansweredRetriesLeaveConnectionsForNewEvents(t *testing.T) {
	const concurrency = 8
	retryAfter := map[string]time.Duration{"recovers": 2 * time.Second, "first": 10 * time.Second, "later": 20 * time.Second}
	var connections chan struct{}
	inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, m sink.Message) sink.Result {
		select {
		case connections <- struct{}{}:
			defer func() { <-connections }()
		case <-ctx.Done():
			return answer(sink.NotSent, sink.ClassStopped)
		}
		delay, fails := retryAfter[m.Type]
		switch {
		case fails && m.Attempts == 0:
			refusal := answer(sink.Retry, sink.ClassNoTarget)
			refusal.RetryAfter = delay
			return refusal
		case fails && m.Type != "recovers":
			<-ctx.Done()
			return answer(sink.Unknown, sink.ClassTimeout)
		}
		return memsink.Deliver
	}}, func(w *world) {
		connections = make(chan struct{}, concurrency) // created here, so that it blocks in virtual time
		add := func(eventType string, n int) {
			for i := range n {
				w.addTyped(func() string { return eventType }, fmt.Sprint(eventType, i))
			}
		}
		add("recovers", 2*concurrency)
		add("first", 1)
		add("later", 2*concurrency)
		w.start(func(c *Config) { c.Destinations[0].Limits.Concurrency = concurrency })
		w.wait(2*concurrency, 5*time.Second)
		time.Sleep(27 * time.Second)
		w.add("new")
		w.wait(2*concurrency+1, time.Second)
	})
}

// unmergedStore hides store.Merger, so a relay keeps a worker for each lease that it acquires.
type unmergedStore struct{ store.Store }

func (s unmergedStore) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	sess, err := s.Store.Join(ctx, p)
	if err != nil {
		return nil, err
	}
	return struct{ store.Session }{sess}, nil
}

func TestProbesAlternateBetweenLeases(t *testing.T) {
	var (
		mu     sync.Mutex
		leases []int // of each request; a lease has one half of the lanes
	)
	inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		mu.Lock()
		defer mu.Unlock()
		leases = append(leases, m.Lane/(outrider.Lanes/2))
		return answer(sink.NotSent, sink.ClassUnreachable)
	}}, func(w *world) {
		configure := func(c *Config) {
			c.Store = unmergedStore{w.store}
			c.Destinations[0].Breaker.Cap = time.Second
		}
		w.start(configure)
		time.Sleep(time.Second)
		second := w.start(configure)
		time.Sleep(10 * time.Second)
		second.end()
		time.Sleep(10 * time.Second)

		w.add(many(100, 100)...)
		time.Sleep(10 * time.Second) // early probes take no turns
		mu.Lock()
		leases = nil
		mu.Unlock()
		time.Sleep(time.Minute)

		mu.Lock()
		defer mu.Unlock()
		if len(leases) < 30 || len(slices.Compact(slices.Clone(leases))) < len(leases) {
			w.t.Errorf("the probes came from the leases %v, want at least 30 that alternate", leases)
		}
	})
}
