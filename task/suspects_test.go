package task

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestSuspectsPauseClaimsBriefly(t *testing.T) {
	const suspects = 30
	for _, length := range []time.Duration{time.Millisecond, 3 * time.Second, 20 * time.Second} {
		q := &queue{renew: func() (time.Time, error) { return time.Now().Add(time.Minute), nil }}
		q.add("export")
		for i := range suspects {
			q.add(fmt.Sprint("suspect-", i))
			q.waiting[i+1].Attempts, q.waiting[i+1].Again = 5, true
		}
		for i := range 2000 {
			q.add(fmt.Sprint("backlog-", i))
		}
		var mu sync.Mutex
		var previous time.Time
		var longest time.Duration
		var started int
		together := &diary{}
		runFor(t, q, 15*time.Minute, func(ctx context.Context, x *store.Task) error {
			mu.Lock()
			if x.Again {
				started++
				mu.Unlock()
				return together.does(length)(ctx, x)
			}
			if !previous.IsZero() {
				longest = max(longest, time.Since(previous))
			}
			previous = time.Now()
			mu.Unlock()
			pause(ctx, map[string]time.Duration{"export": time.Hour, "backlog": time.Second}[x.Type])
			return nil
		}, func(c *Config) { c.Concurrency, c.Timeout = 4, time.Hour })
		if started != suspects || together.most != 1 || longest > 2*maxClaimPause {
			t.Errorf("%d suspects of %v started, up to %d together, and others waited for %v", started, length, together.most, longest)
		}
	}
}
