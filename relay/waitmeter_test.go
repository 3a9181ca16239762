package relay

import (
	"fmt"
	"testing"
	"time"
)

func TestHealthNamesWhatEventsWaitFor(t *testing.T) {
	const ms = time.Millisecond
	eight := Limits{Concurrency: 8, ConcurrencySetting: "max_per_host", ConcurrencyValue: 8}
	for name, c := range map[string]struct {
		keys       []string
		latency    time.Duration
		limits     Limits
		maxRecords int
		want       string
	}{
		"one key":         {many(500, 1), 200 * ms, eight, 0, "key   1 [k0] 200ms false"},
		"one slow key":    {many(500, 1), 3000 * ms, eight, 0, "key   1 [k0] 3s false"},
		"three keys":      {many(600, 3), 200 * ms, eight, 0, "key   3 [k0 k1 k2] 200ms false"},
		"concurrency":     {many(900, 900), 200 * ms, eight, 0, "setting max_per_host 8 0 [] 200ms false"},
		"rate":            {many(500, 1), 200 * ms, Limits{PerSecond: 5}, 0, "setting max_per_second 5 0 [] 0s false"},
		"unreached rate":  {many(500, 1), 200 * ms, Limits{PerSecond: 10}, 0, "key   1 [k0] 200ms false"},
		"small claims":    {many(500, 500), 200 * ms, eight, 2, "setting max_records 2 0 [] 200ms false"},
		"linger":          {many(4, 4), time.Minute, Limits{Linger: time.Minute}, 0, "setting linger 1m0s 0 [] 0s false"},
		"no response":     {many(4, 4), time.Minute, eight, 0, "receiver   0 [] 12s true"},
		"unknown limit":   {many(900, 900), 200 * ms, Limits{}, 0, "receiver   0 [] 200ms false"},
		"nothing to send": {many(4, 4), ms, eight, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withReceiver(t, c.latency, 8, func(w *world, to *receiver) {
				w.add(c.keys...)
				r := w.start(func(cfg *Config) {
					to.use(cfg)
					cfg.Destinations[0].Limits, cfg.MaxRecords = c.limits, c.maxRecords
				})
				time.Sleep(12500 * ms)
				var got string
				for _, x := range r.Health().Destinations[0].Waits {
					got += fmt.Sprintf("%s %s %s %d %v %v %v", x.Kind, x.Setting, x.Value, x.KeyCount, x.Keys, x.Latency.Round(100*ms), x.Unanswered)
				}
				if got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestAReceiverIsUnansweredOnlyWhileNothingIsDelivered(t *testing.T) {
	const latency = 1500 * time.Millisecond
	for name, keys := range map[string][]string{"different keys": many(2400, 2400), "100 keys": many(2400, 100), "only new events": nil} {
		t.Run(name, func(t *testing.T) {
			withReceiver(t, latency, 2, func(w *world, to *receiver) {
				w.add(keys...)
				r := w.start(to.use)
				for n := range 60 {
					w.add(fmt.Sprint("a", n), fmt.Sprint("b", n), fmt.Sprint("c", n))
					time.Sleep(time.Second)
					got := r.Health().Destinations[0].Waits
					if n >= 10 && (len(got) != 1 || got[0].Setting != "max_per_host" || got[0].Latency != latency || got[0].Unanswered) {
						t.Fatalf("after %d seconds: %+v", n+1, got)
					}
				}
				to.latency.Store(int64(time.Hour))
				time.Sleep(12 * time.Second)
				if got := r.Health().Destinations[0].Waits; len(got) != 1 || !got[0].Unanswered || got[0].Latency < 8*time.Second || got[0].Latency > 12*time.Second {
					t.Errorf("12 seconds after the last response: %+v", got)
				}
			})
		})
	}
}
