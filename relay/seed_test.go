package relay

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
)

type seededStore struct {
	*memstore.Store
	seed uint64
}

func (s seededStore) JitterSource() *backoff.Source { return backoff.NewSource(s.seed) }

func TestSeedDeterminesTheTimesOfProbes(t *testing.T) {
	probeTimes := func(seed uint64) (times []time.Time) {
		inWorld(t, memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
			times = append(times, time.Now())
			return answer(sink.NotSent, sink.ClassUnreachable)
		}}, func(w *world) {
			w.add("a")
			w.start(func(c *Config) { c.Store = seededStore{w.store, seed} })
			time.Sleep(time.Minute)
		})
		return times
	}
	first, repeated, other := probeTimes(1), probeTimes(1), probeTimes(2)
	if !slices.EqualFunc(first, repeated, time.Time.Equal) || slices.EqualFunc(first, other, time.Time.Equal) {
		t.Errorf("seed 1 gave\n%v and\n%v, and seed 2 gave\n%v", first, repeated, other)
	}
}
