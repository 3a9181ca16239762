package tasks

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// simulate lets types with these intervals take turns under a rate for a minute, and returns the starts of each.
// As in a worker, a claim takes up to a fifth of a second's starts, and follows when less than that is reserved.
func simulate(t *testing.T, random *rand.Rand, every int64, typeEvery ...int64) [][]int64 {
	t.Helper()
	const window, end = claimAhead / 5, 60 * claimAhead
	c, last := calendar{every: every}, -1
	starts, typeNext := make([][]int64, len(typeEvery)), make([]int64, len(typeEvery))
	for turn := 0; c.now < end; turn = (turn + 1) % len(typeEvery) {
		c.now += 1000 + random.Int64N(3000)
		var waiting int64
		for i, own := range starts {
			for j := len(own) - 1; j >= 0 && own[j] > c.now; j-- {
				if i == turn || typeEvery[i] == 0 && typeEvery[turn] == 0 {
					waiting++
				}
			}
		}
		if waiting*every >= window || typeNext[turn] >= c.now+2*window {
			continue
		}
		c.unused = slices.DeleteFunc(c.unused, func(p period) bool { return p.to <= c.now })
		c.typeNext, c.typeEvery, c.aligned = typeNext[turn], typeEvery[turn], last != turn
		planned, wait := c.plan(1 + int((window-1)/max(every, c.typeEvery)))
		if len(planned) == 0 && wait <= 0 {
			t.Fatalf("%+v has neither a start nor a wait", c)
		}
		for _, start := range planned {
			if start < c.now || start > c.now+claimAhead {
				t.Fatalf("%+v has the start %d", c, start)
			}
			c.take(start)
			starts[turn], typeNext[turn], last = append(starts[turn], start), start+c.typeEvery, turn
		}
	}
	return starts
}

func TestCalendar(t *testing.T) {
	t.Parallel()
	const s = claimAhead
	for _, c := range []struct {
		every     int64
		typeEvery []int64
		want      []int // the fewest starts per minute of each type
		total     int
	}{
		{s / 500, []int64{0}, []int{29900}, 29900},
		{s / 500, []int64{s, 0}, []int{58, 29000}, 29700},
		{s / 500, []int64{s / 100, 0}, []int{5950, 23000}, 29700},
		{s / 500, []int64{s / 100, s / 10, 0}, []int{5950, 595, 23000}, 29400},
		{s / 10, []int64{s / 6, 0}, []int{200, 280}, 594},
		{s / 500, []int64{s / 300, 0}, []int{10000, 15000}, 29700},
		{s / 500, []int64{s / 1000, 0}, []int{12000, 12000}, 29700},
		{s / 10, []int64{s / 9}, []int{535}, 535},
		{s / 500, []int64{s / 200}, []int{11900}, 11900},
		{s / 10, []int64{s / 100}, []int{595}, 595},
		{2 * s, []int64{7 * s, 0}, []int{6, 20}, 29},
	} {
		starts := simulate(t, rand.New(rand.NewPCG(1, 2)), c.every, c.typeEvery...)
		all := slices.Concat(starts...)
		wantSpacing(t, all, c.every)
		for i, own := range starts {
			if wantSpacing(t, own, c.typeEvery[i]); len(own) < c.want[i] || len(all) < c.total {
				t.Errorf("%+v: type %d has %d of %d starts", c, i, len(own), len(all))
			}
		}
	}
}

func wantSpacing(t *testing.T, starts []int64, every int64) {
	t.Helper()
	starts = slices.Sorted(slices.Values(starts))
	for i := 1; i < len(starts); i++ {
		if gap := starts[i] - starts[i-1]; gap < every {
			t.Fatalf("two starts are %d apart, want %d", gap, every)
		}
	}
}
