package relay

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// testBreaker is a breaker with its destination, and workers that ask it.
func testBreaker(t *testing.T, n int) (*breaker, []*worker) {
	t.Helper()
	r, err := New(Config{Store: newMemStore(), random: backoff.NewSource(testkit.JitterSeed(t)), Logger: (&lineCounter{}).logger(),
		Destinations: []Destination{{Name: "out", Sink: memsink.New(memsink.Config{})}}})
	if err != nil {
		t.Fatal(err)
	}
	var ws []*worker
	for range n {
		ws = append(ws, (&membership{relay: r}).newWorker(r.dests[0], store.Lease{}))
	}
	return r.dests[0].availability.breaker, ws
}

// tell passes the results of one call to the breaker and ends the call.
func (b *breaker) tell(w *worker, p permit, total tally) assessment {
	c, a := &call{permit: p}, w.dest.availability
	c.deliveredBefore = a.delivered()
	s := a.observe(c, total, w.relay.now())
	b.release(w.mailbox.waker, p, &c.total, w.relay.now())
	return s
}

func TestBreakerStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ws := testBreaker(t, 1)
		w := ws[0]
		take := func(want, n int) permit {
			t.Helper()
			tk, wait := b.acquire(w.mailbox.waker, want, w.relay.now())
			if tk.early { // there is no untried event
				tk.n = 0
			}
			if tk.n != n {
				t.Fatalf("asked for %d, got %d and to wait %v, in state %v", want, tk.n, wait, b.state)
			}
			return tk
		}
		if f := b.tell(w, take(5000, 5000), tally{unknown: 4}); f.down {
			t.Fatal("four unknown ends opened it")
		}
		b.tell(w, take(5000, 5000), tally{delivered: 1, unknown: 4})
		if f := b.tell(w, take(5000, 5000), tally{unknown: 5, err: errors.New("no answer")}); !f.down || b.err != "no answer" {
			t.Fatal("five unknown ends in a row did not open it")
		}
		take(5000, 0)
		time.Sleep(400 * time.Millisecond)
		probe := take(5000, 1)
		take(5000, 0)
		b.tell(w, probe, tally{unreachable: 1})
		time.Sleep(400 * time.Millisecond)
		take(5000, 0) // the second probe comes later than the first
		time.Sleep(400 * time.Millisecond)
		b.tell(w, take(5000, 1), tally{refused: 1}) // a definite no is an answer
		for n := 2; n < 5000; n *= 2 {
			if b.state != CircuitRamping {
				t.Fatalf("at %d it is %v", n, b.state)
			}
			b.tell(w, take(9000, n), tally{delivered: n})
		}
		take(9000, 9000)
		if f := b.tell(w, permit{n: 10}, tally{throttled: 8, delivered: 2, retryAfter: 2 * time.Second}); !f.keepClaimed || b.state != CircuitRamping {
			t.Fatalf("a destination that throttles is %v", b.state)
		}
		take(100, 0)
		time.Sleep(3 * time.Second)
		take(100, 2)
		if f := b.tell(w, permit{n: 10}, tally{unreachable: 1}); !f.down {
			t.Fatal("unreachable, and not open")
		}
	})
}

func TestWindowDoublesOncePerRound(t *testing.T) {
	for _, calls := range [][]int{{100}, {2}, {50, 50}, {1, 2, 97}, {97, 2, 1}} {
		synctest.Test(t, func(t *testing.T) {
			b, ws := testBreaker(t, 1)
			w := ws[0]
			b.tell(w, permit{n: 200}, tally{delivered: 100, throttled: 100})
			time.Sleep(time.Second)
			var permits []permit
			for _, n := range calls {
				p, _ := b.acquire(w.mailbox.waker, n, w.relay.now())
				permits = append(permits, p)
			}
			for _, p := range permits {
				b.tell(w, p, tally{delivered: p.n})
			}
			if b.window != 200 {
				t.Errorf("calls of %v messages raised a window of 100 to %d", calls, b.window)
			}
		})
	}
}

func TestSharedLimitEndsEarlyProbes(t *testing.T) {
	for name, c := range map[string]struct {
		recovered, repeated int
		want                bool
	}{
		"no retry was accepted":       {0, 0, true},
		"only a retry is refused":     {1, 1, true},
		"an untried event is refused": {1, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, ws := testBreaker(t, 1)
			b.tell(ws[0], permit{n: 1}, tally{throttled: 1})
			b.tell(ws[0], permit{n: 1}, tally{delivered: 1, recovered: c.recovered})
			b.tell(ws[0], permit{n: 1}, tally{throttled: 1, repeated: c.repeated})
			if got := b.outage().earlyAt != 0; got != c.want {
				t.Errorf("%s: early probes: %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestRetriesGoFirstOnlySoonAfterADelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ws := testBreaker(t, 1)
		w := ws[0]
		b.tell(w, permit{n: 1}, tally{throttled: 1})
		b.tell(w, permit{n: 1}, tally{delivered: 1})
		b.tell(w, permit{n: 1}, tally{throttled: 1, repeated: 1, bypassed: 1})
		var retries []bool
		for range 6 {
			time.Sleep(b.retryAt - w.relay.now())
			p, _ := b.acquire(w.mailbox.waker, 1, w.relay.now())
			retries = append(retries, p.retry)
			b.tell(w, p, tally{throttled: 1})
		}
		if want := []bool{true, true, true, false, false, false}; !slices.Equal(retries, want) {
			t.Errorf("probes that prefer a retry: %v, want %v", retries, want)
		}
	})
}

// Workers take turns in probing, so that one which holds nothing but the cause
// cannot keep the others from finding out.
func TestProbesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ws := testBreaker(t, 2)
		b.tell(ws[0], permit{n: 1}, tally{unreachable: 1})
		turns := map[int]int{}
		for range 20 {
			for probed := false; !probed; {
				time.Sleep(100 * time.Millisecond)
				for i, w := range ws { // the first one always asks first
					if tk, _ := b.acquire(w.mailbox.waker, 10, w.relay.now()); tk.n > 0 && !tk.early {
						turns[i]++
						b.tell(w, tk, tally{unknown: 1})
						probed = true
					}
				}
			}
		}
		if turns[0] < 8 || turns[1] < 8 {
			t.Errorf("turns: %v", turns)
		}
	})
}

// What a worker gives back of its right to send is had by another one, which has
// asked meanwhile, at once: nothing else would wake it.
func TestRightsGivenBackWakeOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ws := testBreaker(t, 2)
		a, o := ws[0], ws[1]
		b.tell(a, permit{n: 1}, tally{unreachable: 1})
		time.Sleep(time.Second)
		giveBack := func(what string) {
			t.Helper()
			tk, _ := b.acquire(a.mailbox.waker, 2, a.relay.now())
			if got, wait := b.acquire(o.mailbox.waker, 2, o.relay.now()); tk.n == 0 || got.n != 0 && !got.early || wait != 0 {
				t.Fatalf("%s: one had %d, the other %d and to wait %v", what, tk.n, got.n, wait)
			}
			clearNews(a)
			clearNews(o)
			b.shrink(a.mailbox.waker, tk, 0)
			mustBePoked(t, o, what+" that is given back")
			if len(a.mailbox.waker) > 0 {
				t.Errorf("%s: who has no use for it is asked again", what)
			}
		}
		giveBack("a probe")
		probe, _ := b.acquire(o.mailbox.waker, 1, o.relay.now())
		if probe.n != 1 {
			t.Fatal("the probe was not to be had")
		}
		b.tell(o, probe, tally{delivered: 1})
		giveBack("a portion")
		if tk, _ := b.acquire(o.mailbox.waker, 9, o.relay.now()); tk.n != 2 {
			t.Errorf("the portion was %d, not 2", tk.n)
		}
	})
}

// A destination that refuses each message for what it is answers: it is not sent
// two at a time for ever. Where it says that it will pass, it is.
func TestRampGrowsWithRejections(t *testing.T) {
	costly(t)
	for class, closed := range map[sink.Status]bool{sink.Reject: true, sink.Retry: false} {
		inWorld(t, memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
			sleep(ctx, 10*time.Millisecond)
			return answer(class, sink.ClassRefused)
		}}, func(w *world) {
			r := w.start(func(c *Config) {
				c.MaxRecords = 100
				c.Destinations[0].Retry = Retry{Base: time.Hour, Cap: time.Hour}
			})
			w.sink.Break(nil)
			w.add(many(2000, 2000)...)
			time.Sleep(time.Minute)
			w.sink.Mend()
			time.Sleep(time.Minute)
			if h := r.Health().Destinations[0]; (h.Circuit == "closed") != closed || h.Circuit == "open" {
				t.Errorf("all answers are %v: the breaker is %s", class, h.Circuit)
			}
			r.end()
		})
	}
}

// A message that the sink holds back for reasons of its own is offered again,
// soon and then with pauses, at no cost.
func TestHeldBySinkForItsOwnReasons(t *testing.T) {
	var tries *attempts
	inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if n := tries.note(m.Key); m.Key == "soon" && n == 2 || m.Key == "good" {
			return memsink.Deliver
		}
		return answer(sink.NotSent, sink.ClassHeld)
	}}, func(w *world) {
		tries = newAttempts()
		r := w.start()
		from := time.Now()
		ids := w.add("soon", "never", "good")
		w.wait(2, 100*time.Millisecond)
		if time.Since(from) > 50*time.Millisecond {
			t.Errorf("the second offer came after %v", time.Since(from))
		}
		time.Sleep(time.Minute)
		if n := len(tries.of("never")); n < 20 || n > 300 {
			t.Errorf("offered %d times in a minute", n)
		}
		w.mustBe(store.Published, ids[0], ids[2])
		if e := w.entries()[ids[1]]; e.State == store.Failed || e.Attempts != 0 {
			t.Errorf("the other: %+v", e)
		}
		r.end()
	})
}
