package relay

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// failKey configures a sink that returns r for the key "bad" after a delay and
// delivers all other keys.
func failKey(r sink.Result, delay time.Duration) memsink.Config {
	return memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if m.Key != "bad" {
			sleep(ctx, time.Microsecond)
			return memsink.Deliver
		}
		sleep(ctx, delay)
		return r
	}}
}

var missingResponses = map[string]memsink.Config{
	"ClosedConnection": failKey(answer(sink.Unknown, sink.ClassUnreachable), time.Millisecond),
	"ShortTimeout":     failKey(answer(sink.Unknown, sink.ClassTimeout), 100*time.Millisecond),
	"LongTimeout":      failKey(answer(sink.Unknown, sink.ClassTimeout), 10*time.Second),
}

func TestMissingResponseCountsAgainstItsEventOnly(t *testing.T) {
	costly(t)
	everyEvent := []BreakerRule{{Name: "all", Match: func(*outrider.Record) bool { return true }}}
	for name, cfg := range missingResponses {
		for _, interval := range []time.Duration{3 * time.Second, 100 * time.Second} {
			for _, rules := range [][]BreakerRule{nil, everyEvent} {
				t.Run(fmt.Sprintf("%s/%v/%dRules", name, interval, len(rules)), func(t *testing.T) {
					inWorld(t, cfg, func(w *world) {
						bad := w.add("bad", "good")[0]
						r := w.start(func(c *Config) {
							c.Destinations[0].Retry.MaxAttempts, c.Destinations[0].Breakers = 4, rules
						})
						for n := 2; n < max(25, int(5*time.Minute/interval)); n++ { // outlasts the randomized backoff
							time.Sleep(interval)
							w.add("good")
							w.wait(n, 1500*time.Millisecond)
						}
						w.mustBe(store.Failed, bad)
						r.end()
						if slices.Contains(w.events.circuit, CircuitOpen) {
							t.Error("the breaker opened")
						}
					})
				})
			}
		}
	}
}

func TestOnlyEventCanBeSkippedBetweenAttempts(t *testing.T) {
	run := func(name string, cfg memsink.Config) {
		t.Run(name, func(t *testing.T) {
			inWorld(t, cfg, func(w *world) {
				bad := w.add("bad")[0]
				r := w.start()
				time.Sleep(5 * time.Minute)
				w.mustHaveCostNothing()
				for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(100 * time.Millisecond) {
					if _, err := w.store.Skip(t.Context(), store.Target{ID: bad}); err != nil {
						t.Fatal(err)
					}
				}
				w.mustBe(store.Discarded, bad)
				w.add("good")
				w.wait(1, time.Minute)
				r.end()
			})
		})
	}
	for name, cfg := range missingResponses {
		run(name, cfg)
	}
	run("Unreachable", failKey(answer(sink.NotSent, sink.ClassUnreachable), 0))
}
