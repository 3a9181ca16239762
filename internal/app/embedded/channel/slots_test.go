package channel

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestListenersShareSpareSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fill := func(s *slots, want int) (releases []func()) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for release := s.acquire(ctx); release != nil; release = s.acquire(ctx) {
				releases = append(releases, release)
			}
			if len(releases) != want {
				t.Fatalf("got %d slots, want %d", len(releases), want)
			}
			return releases
		}
		fill(newSlots(8, nil), 8)
		fill(newSlots(8, make(chan struct{})), 1)
		fill(newSlots(8, make(chan struct{}, 20)), 8)

		spare := make(chan struct{}, 2)
		busy, other := newSlots(8, spare), newSlots(8, spare)
		releases := fill(busy, 3)
		fill(other, 1)
		for _, release := range releases {
			release()
		}
		fill(other, 2)
		fill(busy, 1)
	})
}
