package delivery

import (
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

func TestSkippedRowsExpireUnlessTheyAreInABurst(t *testing.T) {
	t.Parallel()
	s, b, start := newSkippedRows(), bursts{}, time.Unix(1000, 0)
	s.prune(start, nil, b)
	b.start("a")
	s.add("a1", "a", b.add("a", "a1", false))
	s.add("b1", "b", nil)
	s.addOtherLane("c1", "c")
	if s.prune(start.Add(skippedLifetime), nil, b); s.len() != 3 {
		t.Errorf("%d of 3 rows remain within their lifetime", s.len())
	}
	if s.prune(start.Add(skippedLifetime+time.Second), nil, b); s.inOtherLane("c1") {
		t.Error("a row of another lane has not expired")
	}
	expectKeys(t, "after their lifetime", slices.Sorted(maps.Keys(s.waiting)), "a1")
}

func TestSkippedRowsDropThoseThatAreNotPending(t *testing.T) {
	t.Parallel()
	s, b, now := newSkippedRows(), bursts{}, time.Unix(1000, 0)
	s.prune(now, nil, b)
	for _, key := range []string{"current", "ended"} {
		b.start(key)
		s.add(mapping.SortKey(key), key, b.add(key, mapping.SortKey(key), false))
	}
	b.end("ended")
	s.add("pending", "p", nil)
	s.add("deleted", "d", nil)
	for i := range 1000 {
		s.addOtherLane(mapping.SortKey(strconv.Itoa(i)), "")
	}
	s.prune(now, []mapping.SortKey{"pending", "7"}, b)
	expectKeys(t, "waiting rows", slices.Sorted(maps.Keys(s.waiting)), "current", "pending")
	expectKeys(t, "rows of other lanes", slices.Sorted(maps.Keys(s.otherLanes)), "7")
}
