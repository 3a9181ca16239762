package worker_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

func TestCostHeaderCountsWithAnyStatus(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		status int
		values []string
		cost   float64
		state  store.State
	}{
		"success":     {200, []string{"1500"}, 1500, store.Published},
		"several":     {204, []string{"0.25", "5e-01", "many"}, 0.75, store.Published},
		"error":       {500, []string{"7"}, 7, store.Waiting},
		"rejection":   {422, []string{"7"}, 7, store.Failed},
		"throttling":  {429, []string{"7"}, 7, store.Waiting},
		"unavailable": {503, []string{"7"}, 7, store.Waiting},
		"invalid":     {200, []string{"", "-1", "NaN", "Inf", "1e16", "0x10", "1,500"}, 0, store.Published},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A")
			var first store.Outcome
			var once sync.Once
			ended := make(chan struct{})
			q.configure = func(c *worker.Config) {
				c.Ended = func(_ string, _ *store.Task, o store.Outcome, _ time.Duration) {
					once.Do(func() { first = o; close(ended) })
				}
			}
			q.start(q.serve(func(w http.ResponseWriter, _ *http.Request) {
				w.Header()["Outrider-Cost"] = test.values
				w.WriteHeader(test.status)
			}), "retry_delay: 1h")
			select {
			case <-ended:
			case <-time.After(testkit.Patience):
				t.Fatal("the attempt did not end")
			}
			if first.Cost != test.cost || first.State != test.state {
				t.Errorf("got %+v", first)
			}
		})
	}
}
