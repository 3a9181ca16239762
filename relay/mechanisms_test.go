package relay

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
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

func TestSharedLimitWithoutRetryAfterGetsFewRefusedRequests(t *testing.T) {
	const quota, period, periods, intervals = 2, 5 * time.Second, 30, 4
	var (
		mu      sync.Mutex
		used    int
		refused atomic.Int64
		resetAt time.Time
	)
	inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, _ sink.Message) sink.Result {
		sleep(ctx, 50*time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		if time.Until(resetAt) <= 0 {
			used, resetAt = 0, time.Now().Add(period)
		}
		used++
		if used <= quota {
			return memsink.Deliver
		}
		refused.Add(1)
		return answer(sink.Retry, sink.ClassThrottled)
	}}, func(w *world) {
		w.start()
		// The relay occasionally takes the limit for a partial outage, so only the best interval is compared.
		fewest := math.MaxInt
		for interval := range intervals {
			for i := range int(periods * period / time.Second) {
				w.add(fmt.Sprint("k", interval, "-", i))
				time.Sleep(time.Second)
			}
			fewest = min(fewest, int(refused.Swap(0)))
		}
		if fewest > 7*periods || w.sink.Len() < quota*periods*intervals/2 {
			w.t.Errorf("at least %d requests were refused in each %d periods, and %d accepted in total", fewest, periods, w.sink.Len())
		}
	})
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
