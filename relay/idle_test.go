package relay

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/memsink"
)

func TestPollsFollowTheSilence(t *testing.T) {
	for _, c := range []struct {
		fixed []idle.Poll
		want  [2]int64 // safety and due polls in a minute
	}{
		{nil, [2]int64{6, 6}},
		{[]idle.Poll{idle.SafetyPoll}, [2]int64{60, 6}},
		{[]idle.Poll{idle.DuePoll}, [2]int64{6, 120}},
	} {
		inWorld(t, memsink.Config{}, func(w *world) {
			silence := idle.NewSilence(idle.MaxInterval)
			polls := map[string]*atomic.Int64{"poll": {}, "due": {}, "watch": {}, "wake": {}}
			during := func(d time.Duration) [2]int64 {
				safety, due := polls["poll"].Load(), polls["due"].Load()
				w.advance(d)
				return [2]int64{polls["poll"].Load() - safety, polls["due"].Load() - due}
			}
			r := w.startIn(idle.Fix(idle.With(context.Background(), silence), c.fixed...), func(c *Config) {
				c.Hooks.WakeUp = func(source string) { polls[source].Add(1) }
			})
			for name, end := range map[string]func(){"an event": func() { w.add("k") }, "a wake-up": r.Wake, "other work": silence.End} {
				w.advance(2*time.Minute + time.Millisecond)
				if got := during(time.Minute); got != c.want || !r.Health().Ready() {
					t.Errorf("fixed %v: %v polls, want %v; health: %+v", c.fixed, got, c.want, r.Health())
				}
				end()
				if got := during(3100 * time.Millisecond); got[0] < 3 || got[1] < 6 {
					t.Errorf("fixed %v: %v polls after %s", c.fixed, got, name)
				}
			}
			r.end()
		})
	}
}

func TestSlowPollsMeetADueTime(t *testing.T) {
	for delay := 200 * time.Second; delay < 210*time.Second; delay += 3 * time.Second {
		inWorld(t, memsink.Config{}, func(w *world) {
			r := w.startIn(idle.With(context.Background(), idle.NewSilence(idle.MaxInterval)))
			tx := w.store.Begin()
			_, err := tx.Add(outrider.Event{AggregateType: "order", AggregateID: "1", Type: "OrderPlaced", Payload: []byte("{}"), Delay: delay})
			if err = errors.Join(err, tx.Commit()); err != nil {
				w.t.Fatal(err)
			}
			w.wait(1, delay+10*time.Millisecond)
			r.end()
		})
	}
}
