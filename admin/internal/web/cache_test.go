package web

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
)

// loadsOf counts the loads of pages that refresh at evenly spread times.
func loadsOf(t *testing.T, pages int) int64 {
	t.Helper()
	s := &Service{site: &Site{}}
	var loads atomic.Int64
	load := func(context.Context) (int64, error) {
		time.Sleep(100 * time.Millisecond)
		return loads.Add(1), nil
	}
	var all sync.WaitGroup
	for i := range pages {
		all.Go(func() {
			time.Sleep(Refresh * time.Duration(i) / time.Duration(pages))
			for range 20 {
				if n, err := CachedFunc(t.Context(), s, "status", load); n == 0 || err != nil {
					t.Errorf("got %d, %v", n, err)
				}
				time.Sleep(Refresh)
			}
		})
	}
	all.Wait()
	return loads.Load()
}

func TestFiftyPagesShareLoads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if one, fifty := loadsOf(t, 1), loadsOf(t, 50); one != 20 || fifty > 2*one {
			t.Errorf("one page caused %d loads, and fifty caused %d", one, fifty)
		}
	})
}

func TestCacheSeparatesPermissions(t *testing.T) {
	s := &Service{site: &Site{}}
	for _, want := range []bool{true, false} {
		ctx := WithCaller(t.Context(), Caller{Principal: access.Principal{Payloads: want}})
		got, err := CachedFunc(ctx, s, "event", func(ctx context.Context) (bool, error) { return CallerOf(ctx).Payloads, nil })
		if got != want || err != nil {
			t.Errorf("got %t, %v; want %t", got, err, want)
		}
	}
}
