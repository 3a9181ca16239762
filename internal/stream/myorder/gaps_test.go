package myorder

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

const universe = 300

// randomGaps builds a set from runs of holes, many of them regular, and returns its members too.
func randomGaps(r *rand.Rand) (s gaps, members map[int64]bool) {
	members = map[int64]bool{}
	for id := int64(1); id < universe-60; id += r.Int64N(3) {
		length := 1 + r.Int64N(4)
		for range 1 + r.IntN(10) {
			s = s.add(id, id+length-1)
			for range length {
				members[id] = true
				id++
			}
			id += min(r.Int64N(12), 1)
		}
	}
	return s, members
}

func checkGaps(t *testing.T, seed uint64, s gaps, members map[int64]bool) {
	t.Helper()
	for i, g := range s {
		if !g.has(g.first) || !g.has(g.last) || i > 0 && s[i-1].last >= g.first || g.step != 0 && g.omitted() == 0 {
			t.Fatalf("seed %d: gap %d of %v is malformed", seed, i, s)
		}
	}
	for id := range int64(universe + 10) {
		if s.has(id) != members[id] {
			t.Fatalf("seed %d: has(%d) = %t in %v", seed, id, s.has(id), s)
		}
	}
}

func TestGapsMatchASetOfIDs(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		s, members := randomGaps(r)
		checkGaps(t, seed, s, members)
		for range 4 {
			before, original := s, slices.Clone(s)
			if r.IntN(4) == 0 {
				first, last := r.Int64N(universe/2), universe-r.Int64N(universe/2)
				s = s.within(first, last)
				maps.DeleteFunc(members, func(id int64, _ bool) bool { return id < first || id > last })
			} else {
				var cut []int64
				for id := r.Int64N(40); id < universe; id += 1 + r.Int64N(40)*r.Int64N(2) {
					cut = append(cut, id)
					delete(members, id)
				}
				if s = s.without(ranges(cut)); r.IntN(2) == 0 {
					s = s.compact()
				}
			}
			checkGaps(t, seed, s, members)
			if !slices.Equal(before, original) {
				t.Fatalf("seed %d: the operation modified its operand", seed)
			}
		}
	}
}

func TestRegularHolesAreOneGap(t *testing.T) {
	t.Parallel()
	for _, step := range []int64{2, 3, 10, maxStep} {
		var s gaps
		for id := int64(7); id < 7+1000*step; id += step {
			s = s.add(id+1, id+step-1)
		}
		if len(s) != 1 || s[0].omitted() != 999 {
			t.Errorf("step %d: got %d gaps", step, len(s))
		}
	}
}

// The model commits IDs in a random order, and reads snapshots of a random length.
func TestSequenceGivesEachRowOneNewPosition(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 1))
		var v View
		var open, committed []int64
		next, step, limit := int64(1), 1+r.Int64N(3), 2+r.IntN(20)
		for round := 0; round < 60 || len(open)+len(committed) > 0; round++ {
			if round > 2000 {
				t.Fatalf("seed %d: rows %v never get a position", seed, committed)
			}
			for i := r.IntN(8); i > 0 && round < 60; i-- {
				open, next = append(open, next), next+step
			}
			open = slices.DeleteFunc(open, func(id int64) bool {
				outcome := r.IntN(10)
				if outcome < 4 {
					committed = append(committed, id)
				}
				return outcome < 5
			})
			slices.Sort(committed)
			var rows []row
			for _, id := range committed[:r.IntN(len(committed)+1)] {
				rows = append(rows, row{id: id})
			}
			c := newChange(v)
			c.sequence(rows, bounds{patience: next - r.Int64N(3), maxCost: limit})
			committed = checkChange(t, seed, c, open, committed)
			if v = c.to; r.IntN(5) == 0 {
				live := slices.Sorted(slices.Values(slices.Concat(open, committed)))
				live = slices.DeleteFunc(live, func(id int64) bool { return id > v.High })
				v.gaps = v.gaps.without(v.gaps.without(occupied(v.gaps, live, false)))
			}
		}
	}
}

// checkChange returns the committed IDs that are still pending.
func checkChange(t *testing.T, seed uint64, c *change, open, committed []int64) []int64 {
	t.Helper()
	end := c.from.End
	for len(committed) > 0 && !c.to.Pending(committed[0]) {
		position := committed[0] << Shift
		if i := slices.Index(c.late, committed[0]); i >= 0 {
			position = c.from.End + int64(i) + 1
		}
		if position <= end {
			t.Fatalf("seed %d: row %d has position %d, after %d", seed, committed[0], position, end)
		}
		end, committed = position, committed[1:]
	}
	if end != c.to.End {
		t.Fatalf("seed %d: the end is %d, want %d", seed, c.to.End, end)
	}
	for _, id := range slices.Concat(open, committed) {
		if !c.to.Pending(id) {
			t.Fatalf("seed %d: row %d was passed", seed, id)
		}
	}
	return committed
}

func TestCreationTimesOfADistantYearAreIgnored(t *testing.T) {
	t.Parallel()
	c := newChange(View{})
	c.sequence([]row{{1, 10}, {2, 999}, {3, 20}}, bounds{patience: math.MaxInt64, credible: 100})
	if c.to.newestAt != 20 {
		t.Errorf("newestAt is %d", c.to.newestAt)
	}
}

func TestBarrierWaitsOnlyForEarlierStatements(t *testing.T) {
	t.Parallel()
	var b barrier
	for i, o := range []struct {
		highest int64
		running map[int64]bool
		passed  int64
	}{
		{10, map[int64]bool{1: true, 2: true}, 0},
		{20, map[int64]bool{2: true, 3: true}, 0},
		{30, map[int64]bool{1: true, 3: true}, 10},
		{40, map[int64]bool{1: true}, 10},
		{50, map[int64]bool{}, 50},
	} {
		if b.update(o.highest, o.running); b.passed != o.passed {
			t.Fatalf("observation %d: passed %d, want %d", i, b.passed, o.passed)
		}
	}
}

func TestClustersWithSeveralWritersAreRefused(t *testing.T) {
	t.Parallel()
	const group, single = "group_replication_group_name", "group_replication_single_primary_mode"
	for _, c := range []struct {
		variables map[string]string
		refused   bool
	}{
		{map[string]string{"wsrep_on": "OFF", "wsrep_provider": "none"}, false},
		{map[string]string{"wsrep_on": "ON", "wsrep_provider": "libgalera_smm.so"}, true},
		{map[string]string{"wsrep_provider": "libgalera_smm.so"}, true}, // Percona's wsrep_on is not global
		{map[string]string{group: "g", single: "ON"}, false},
		{map[string]string{group: "g", single: "OFF"}, true},
		{map[string]string{group: "", single: "OFF"}, false},
	} {
		if err := (server{variables: c.variables}).checkTopology(); (err != nil) != c.refused {
			t.Errorf("%v: %v", c.variables, err)
		}
	}
}

func TestCoverCountsItsOtherIDs(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		s, members := randomGaps(rand.New(rand.NewPCG(seed, 0)))
		covering, extra := s.cover()
		for id := range int64(universe + 10) {
			if members[id] && !covering.has(id) {
				t.Fatalf("seed %d: %v lacks %d", seed, covering, id)
			}
			if !members[id] && covering.has(id) {
				extra--
			}
		}
		if extra != 0 {
			t.Fatalf("seed %d: the count is off by %d", seed, extra)
		}
	}
}
