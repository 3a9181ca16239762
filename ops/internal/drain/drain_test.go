package drain

import (
	"math"
	"testing"
)

func group(n ...float64) *Group {
	g := &Group{}
	for i, each := range n {
		g.Tasks = append(g.Tasks, Tasks{Priority: len(n) - 1 - i, N: each})
	}
	return g
}

func want(t *testing.T, g *Group, end float64, limit string) {
	t.Helper()
	if math.Abs(g.End-end) > end/100 || g.Limit != limit {
		t.Errorf("got %.1f s for %s, want %.1f s for %s", g.End, g.Limit, end, limit)
	}
}

func TestGroupsShareARateUntilTheirOwnApplies(t *testing.T) {
	large, medium, small := group(400), group(60), group(5)
	Run([]*Type{{Uses: []Use{{&Limit{1}, "rate", 1}}, GroupSpeed: 0.6, GroupLimit: "group_rate", Groups: []*Group{large, medium, small}}})
	want(t, small, 15, "rate")
	want(t, medium, 125, "rate")
	want(t, large, 125+340/0.6, "group_rate")
}

func TestTypesTakeTurnsAfterHigherPriorities(t *testing.T) {
	cost := &Limit{100}
	urgent, cheap, dear := group(20), group(10), group(100)
	Run([]*Type{{Uses: []Use{{cost, "cost", 10}}, Groups: []*Group{cheap}}, {Uses: []Use{{cost, "cost", 40}}, Groups: []*Group{dear}},
		{Priority: 1, Uses: []Use{{&Limit{2}, "rate", 1}, {cost, "cost", 25}}, Groups: []*Group{urgent}}})
	want(t, urgent, 10, "rate")
	want(t, cheap, 10, "cost")
	want(t, dear, 46, "cost")
}

func TestPrioritiesOfAGroupShareItsLimit(t *testing.T) {
	mixed, none := group(100, 300), group(900)
	none.Unlimited = true
	Run([]*Type{{Uses: []Use{{&Limit{10}, "rate", 1}}, GroupSpeed: 1, GroupLimit: "group_rate", Groups: []*Group{mixed, none}}})
	want(t, mixed, 400, "group_rate")
	want(t, none, 100, "rate")
}

func TestManyGroupsEndWithTheirTotal(t *testing.T) {
	var groups []*Group
	for i := range 1000 {
		groups = append(groups, group(float64(i+1)))
	}
	Run([]*Type{{Uses: []Use{{&Limit{100}, "rate", 1}}, Groups: groups}})
	want(t, groups[999], 5005, "rate")
}
