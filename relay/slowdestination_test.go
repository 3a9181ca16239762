package relay

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// A destination that is slow for a while, as a broker that collects its garbage,
// gets each event once: those behind a slow one of their key, which the sink has
// in hand as well, are not sent again when their turn comes.
func TestSlowDestinationGetsEachOnce(t *testing.T) {
	var stalls time.Time // until when
	eachKind(t, func(ctx context.Context, _ sink.Message) sink.Result {
		sleep(ctx, time.Until(stalls))
		return memsink.Deliver
	}, func(w *world) {
		r := w.start()
		time.Sleep(time.Second)
		for _, d := range []time.Duration{500 * time.Millisecond, 2500 * time.Millisecond, 7 * time.Second} {
			stalls = time.Now().Add(d)
			before := w.sink.Len()
			var ids []string
			for range 5 { // the same keys, in several claims
				ids = append(ids, w.add(many(9, 3)...)...)
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(20 * time.Second)
			w.mustBe(store.Published, ids...)
			if n := w.sink.Len() - before; n != len(ids) {
				t.Errorf("a stall of %v: %d messages of %d events", d, n, len(ids))
			}
		}
		r.end()
	})
}

// A relay that stops while its destination is slow, and one that gives lanes back, leave
// nothing behind that has got through: the next one sends each event once.
func TestSlowDestinationAndARelayThatStops(t *testing.T) {
	for _, joins := range []bool{false, true} {
		t.Run(fmt.Sprint("another joins: ", joins), func(t *testing.T) {
			eachKind(t, func(ctx context.Context, _ sink.Message) sink.Result {
				sleep(ctx, 1500*time.Millisecond)
				return memsink.Deliver
			}, func(w *world) {
				change := func(c *Config) { c.Gate = NewGate() }
				r := w.start(change)
				time.Sleep(time.Second)
				var ids []string
				for range 5 {
					ids = append(ids, w.add(many(9, 3)...)...)
					time.Sleep(100 * time.Millisecond)
				}
				time.Sleep(time.Second)
				next := r
				if joins {
					next = w.start(change)
					time.Sleep(time.Minute)
				}
				r.end()
				if !joins {
					next = w.start(change)
				}
				time.Sleep(5 * time.Minute)
				w.mustBe(store.Published, ids...)
				if n := w.sink.Len(); n != len(ids) {
					w.t.Errorf("%d messages of %d events", n, len(ids))
				}
				next.end()
			})
		})
	}
}

// A record that arrives late can be postponed in the store at the time of the handover.
func TestHandoverAtAnyTimeRepeatsNothing(t *testing.T) {
	for at := time.Second; at < 4*time.Second; at += 250 * time.Millisecond {
		for _, joins := range []bool{false, true} {
			inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, _ sink.Message) sink.Result {
				sleep(ctx, 1500*time.Millisecond)
				return memsink.Deliver
			}}, func(w *world) {
				first := w.start()
				time.Sleep(time.Second)
				ids := w.add(many(36, 12)...)
				time.Sleep(100 * time.Millisecond)
				ids = append(ids, w.add(many(36, 12)...)...)
				time.Sleep(at)
				if !joins {
					first.end()
				}
				second := w.start()
				time.Sleep(30 * time.Second)
				w.mustBe(store.Published, ids...)
				if n := w.sink.Len(); n != len(ids) {
					t.Errorf("after %v, joins %v: %d messages of %d events", at, joins, n, len(ids))
				}
				if joins {
					first.end()
				}
				second.end()
			})
		}
	}
}

// So does one that stops at any moment, with others in front of those that got through, and
// one whose destination has gone away since.
func TestSlowDestinationAndAStopAtAnyTime(t *testing.T) {
	long(t)
	for at := 500 * time.Millisecond; at < 8*time.Second; at += 750 * time.Millisecond {
		for _, down := range []bool{false, true} {
			t.Run(fmt.Sprint(at, " down: ", down), func(t *testing.T) {
				inWorld(t, memsink.Config{Decide: func(ctx context.Context, _ sink.Message) sink.Result {
					sleep(ctx, 1500*time.Millisecond)
					return memsink.Deliver
				}}, func(w *world) {
					r := w.start(func(c *Config) { c.MaxRecords = 10 })
					time.Sleep(time.Second)
					ids := w.add(many(60, 60)...)
					time.Sleep(200 * time.Millisecond)
					ids = append(ids, w.add("a")...)
					time.Sleep(50 * time.Millisecond)
					ids = append(ids, w.add("a")...)
					time.Sleep(1100 * time.Millisecond)
					ids = append(ids, w.add(many(60, 60)...)...) // behind those that are set aside
					time.Sleep(at)
					if down {
						w.sink.Break(nil)
					}
					r.end()
					if down {
						w.sink.Mend()
					}
					next := w.start()
					time.Sleep(10 * time.Minute)
					w.mustBe(store.Published, ids...)
					if n := w.sink.Len(); n != len(ids) {
						w.t.Errorf("%d messages of %d events", n, len(ids))
					}
					next.end()
				})
			})
		}
	}
}

// addDelayed commits one event of a key that is due after d.
func (w *world) addDelayed(key string, d time.Duration) string {
	tx := w.store.Begin()
	recs, err := tx.Add(outrider.Event{AggregateType: "order", AggregateID: "1", Type: "T", Key: key, Payload: []byte("{}"), Delay: d})
	if err != nil {
		w.t.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		w.t.Fatal(err)
	}
	return recs[0].ID
}

// ORD-07: messages of one key are slow, one after the other. Delayed events of
// other keys do not wait for them.
func TestORD07_SlowKeyDelaysNothingThatIsDue(t *testing.T) {
	for _, d := range []time.Duration{1500 * time.Millisecond, 5 * time.Second, 20 * time.Second} {
		t.Run(d.String(), func(t *testing.T) {
			var mu sync.Mutex
			var at map[string]time.Time
			eachKind(t, func(ctx context.Context, m sink.Message) sink.Result {
				if m.Key == "slow" {
					sleep(ctx, d)
				} else {
					mu.Lock()
					at[m.ID] = time.Now()
					mu.Unlock()
				}
				return memsink.Deliver
			}, func(w *world) {
				at = map[string]time.Time{}
				r := w.start(func(c *Config) { c.Destinations[0].PublishTimeout = 10 * time.Minute })
				time.Sleep(2 * time.Second)
				w.add("slow", "slow", "slow", "slow", "slow", "slow", "slow", "slow")
				due := map[string]time.Time{}
				for i := range 60 {
					due[w.addDelayed(fmt.Sprint("other", i), time.Second)] = time.Now().Add(time.Second)
					time.Sleep(time.Second)
				}
				time.Sleep(5 * time.Minute)
				worst := time.Duration(0)
				mu.Lock()
				for id, t0 := range due {
					if x, ok := at[id]; !ok {
						w.t.Errorf("%s never came", id)
					} else {
						worst = max(worst, x.Sub(t0))
					}
				}
				mu.Unlock()
				if worst > 4*time.Second {
					w.t.Errorf("delayed events of other keys came up to %v late", worst)
				}
				r.end()
			})
		})
	}
}

// cutter is a sink with order in flight whose first call is cut after its first
// message got through, while a later one goes on: as kafkasink when a call's time
// is over and the client goes on with what it has.
type cutter struct {
	mu    sync.Mutex
	calls int
	seen  []string
}

func (l *cutter) Capabilities() sink.Capabilities {
	return sink.Capabilities{Order: true, OrderInFlight: true}
}
func (l *cutter) Close(context.Context) error { return nil }
func (l *cutter) log(m sink.Message) {
	l.mu.Lock()
	l.seen = append(l.seen, m.Row)
	l.mu.Unlock()
}
func (l *cutter) Publish(_ context.Context, b sink.Batch) {
	l.mu.Lock()
	l.calls++
	n := l.calls
	l.mu.Unlock()
	if b.Stale != nil && b.Stale() {
		for i := range b.Messages {
			b.Report(i, answer(sink.NotSent, sink.ClassHeld))
		}
		b.Accepted()
		return
	}
	b.Accepted()
	switch n {
	case 1: // 1 gets through late; 2 is cut while it is on its way, and gets through as well
		time.Sleep(2 * time.Second)
		l.log(b.Messages[0])
		b.Report(0, sink.Result{Status: sink.Delivered})
		time.Sleep(time.Second)
		for i := 1; i < len(b.Messages); i++ {
			b.Report(i, answer(sink.Unknown, sink.ClassTimeout))
		}
		time.Sleep(10 * time.Millisecond)
		for i := 1; i < len(b.Messages); i++ {
			l.log(b.Messages[i])
		}
	case 2: // 3, behind them
		time.Sleep(3 * time.Second)
		for i, m := range b.Messages {
			l.log(m)
			b.Report(i, sink.Result{Status: sink.Delivered})
		}
	default:
		for i, m := range b.Messages {
			l.log(m)
			b.Report(i, sink.Result{Status: sink.Delivered})
		}
	}
}

// What was cut off behind a slow one gets through all the same, and so does what
// follows it: after the repeats the key's last event is its last arrival.
func TestLastArrivalIsTheLastEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &cutter{}
		w := &world{t: t, sink: memsink.New(memsink.Config{}), events: newEventLog()}
		w.store = newMemStore()
		r := w.start(func(c *Config) { c.Destinations[0].Sink = s })
		time.Sleep(time.Second)
		ids := w.add("a", "a")
		time.Sleep(500 * time.Millisecond)
		ids = append(ids, w.add("a")...)
		time.Sleep(20 * time.Second)
		w.mustBe(store.Published, ids...)
		if s.seen[len(s.seen)-1] != "3" {
			t.Errorf("the last that arrived of the key is %s, not 3: %v", s.seen[len(s.seen)-1], s.seen)
		}
		r.end()
	})
}
