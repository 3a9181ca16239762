package ops

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

func TestReleaseQueueKeepsRateWithIrregularSteps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for rate, events := range map[float64]int{0.5: 100, 50: 5000, 2000: 100_000} {
		start := time.Unix(0, 0)
		now, q := start, newReleaseQueue("main", rate, start)
		for released := 0; released < events; {
			now = now.Add(time.Duration(random.IntN(600)) * time.Millisecond)
			q.queued = append(q.queued, make([]opsdb.Item, 1000-len(q.queued))...)
			batch, _ := q.take(events-released, true, now)
			if released += len(batch); float64(released) > 1.001+rate*now.Sub(start).Seconds() {
				t.Fatalf("%d events after %v exceed %v/s", released, now.Sub(start), rate)
			}
		}
		if got := float64(events) / now.Sub(start).Seconds(); math.Abs(got/rate-1) > 0.02 {
			t.Errorf("the rate is %v/s, want %v/s", got, rate)
		}
	}
}

func TestReleaseQueueLimitsArchivedItems(t *testing.T) {
	t.Parallel()
	now := time.Now()
	q := newReleaseQueue("main", 1e6, now)
	q.queued = slices.Repeat([]opsdb.Item{{ArchivedSize: 1}}, 1000)
	if batch, _ := q.take(1000, true, now.Add(time.Second)); len(batch) != maxArchivedItems {
		t.Errorf("a batch has %d archived events, want %d", len(batch), maxArchivedItems)
	}
}
