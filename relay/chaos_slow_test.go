package relay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// slowStorm is a relay beside a destination that is slow at random, for longer than
// a claim waits for it.
type slowStorm struct {
	Kind         string
	Keys, Events int
	Slow, Bad    float64
	Most         time.Duration
	Timeout      time.Duration
	MaxRecords   int
	Restart      bool
	Keep         bool
	Relays       int
}

// Few keys, messages that take up to twenty seconds, relays that come and go: all
// arrives, first in order, and a consumer that goes by the sequence ends with each
// key's last event.
func TestSlowStorm(t *testing.T) {
	costly(t)
	seeds := 20
	if underRace {
		seeds = 4
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(uint64(seed), 7))
		kinds := []string{"in flight", "in a call", "none"}
		s := slowStorm{Kind: kinds[r.IntN(3)], Keys: 1 + r.IntN(5), Events: 1 + r.IntN(150),
			Slow: []float64{0.02, 0.1, 0.5}[r.IntN(3)], Bad: []float64{0, 0, 0.02, 0.1}[r.IntN(4)],
			Most:       []time.Duration{1500 * time.Millisecond, 4 * time.Second, 20 * time.Second}[r.IntN(3)],
			Timeout:    []time.Duration{3 * time.Second, 30 * time.Second}[r.IntN(2)],
			MaxRecords: []int{3, 20, 5000}[r.IntN(3)], Restart: r.IntN(4) == 0, Keep: r.IntN(2) == 0, Relays: 1 + r.IntN(2)}
		var fails []string
		synctest.Test(t, func(t *testing.T) { fails = s.run(t, uint64(seed)) })
		if len(fails) > 0 {
			t.Fatalf("seed %d %+v:\n%s", seed, s, strings.Join(fails[:min(6, len(fails))], "\n"))
		}
	}
}

func (s slowStorm) run(t *testing.T, seed uint64) []string {
	t.Helper()
	d := &dice{troubled: map[string]bool{}, r: rand.New(rand.NewPCG(seed, 1))}
	cfg := sinkKinds[s.Kind]
	cfg.KeepUnknown = s.Keep
	cfg.Decide = func(ctx context.Context, m sink.Message) sink.Result {
		sleep(ctx, d.upTo(5*time.Millisecond))
		if d.chance(s.Slow) {
			sleep(ctx, d.upTo(s.Most))
		}
		if ctx.Err() != nil {
			return answer(sink.Unknown, sink.ClassStopped)
		}
		if d.chance(s.Bad) {
			return answer([]sink.Status{sink.Retry, sink.Unknown, sink.NotSent}[d.intn(3)], sink.ClassOther)
		}
		return memsink.Deliver
	}
	w := &world{t: t, store: memstore.New(memstore.Config{}), events: newEventLog(), random: backoff.NewSource(seed), sink: memsink.New(cfg)}
	tune := func(c *Config) {
		c.MaxRecords = s.MaxRecords
		c.Destinations[0].PublishTimeout = s.Timeout
		c.Destinations[0].Retry = Retry{Base: 100 * time.Millisecond, Cap: time.Second, MaxAttempts: -1}
	}
	var relays []*running
	for range s.Relays {
		relays = append(relays, w.start(tune))
	}
	var keys, ids []string
	for len(ids) < s.Events {
		var batch []string
		for range 1 + d.intn(12) {
			batch = append(batch, fmt.Sprintf("k%d", d.intn(s.Keys)))
		}
		keys, ids = append(keys, batch...), append(ids, w.add(batch...)...)
		if d.chance(0.5) {
			time.Sleep(d.upTo(400 * time.Millisecond))
		}
	}
	if s.Restart {
		relays[0].stop()
		<-relays[0].done
		relays[0] = w.start(tune)
	}
	time.Sleep(15 * time.Minute)
	synctest.Wait()
	var out []string
	all := w.entries()
	place := map[string]int{}
	for i, id := range ids {
		place[id] = i
		if e := all[id]; e.State != store.Published {
			out = append(out, fmt.Sprintf("event %d of %s is %v (%s), attempts %d, %s", i, keys[i], e.State, e.Reason, e.Attempts, e.Class))
		}
	}
	if len(out) > 0 {
		for _, r := range relays {
			out = append([]string{r.dump()}, out...)
		}
	}
	for _, r := range relays {
		r.workers.each(func(w *worker) {
			if len(w.keys.paused) > 0 {
				out = append(out, fmt.Sprintf("%d keys are parked for ever", len(w.keys.paused)))
			}
		})
	}
	seen, last := map[string]bool{}, map[string]int{}
	final, high := map[string]int{}, map[string]outrider.Sequence{}
	for _, m := range w.sink.Messages() {
		i := place[m.ID]
		// a consumer that goes by the sequence
		if h, ok := high[m.Key]; !ok || cmpSeq(m.Sequence, h) > 0 {
			high[m.Key] = m.Sequence
			final[m.Key] = i
		}
		if seen[m.ID] {
			continue
		}
		seen[m.ID] = true
		if before, ok := last[m.Key]; ok && i < before {
			out = append(out, fmt.Sprintf("ORDER event %d of %s was first delivered behind %d", i, m.Key, before))
		}
		last[m.Key] = max(last[m.Key], i)
	}
	for _, id := range ids {
		if !seen[id] {
			out = append(out, fmt.Sprintf("LOST event %d", place[id]))
		}
	}
	for k, i := range final {
		if i != last[k] {
			out = append(out, fmt.Sprintf("FINAL state of %s is of event %d, not %d", k, i, last[k]))
		}
	}
	for _, r := range relays {
		r.stop()
		<-r.done
	}
	return append(out, w.store.Misuse()...)
}

func cmpSeq(a, b outrider.Sequence) int {
	if a.Page != b.Page {
		return int(a.Page - b.Page)
	}
	return int(a.Pos - b.Pos)
}
