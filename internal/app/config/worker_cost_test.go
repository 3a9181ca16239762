package config

import (
	"strings"
	"testing"
)

func TestSharedLimits(t *testing.T) {
	c, err := parseWorker("", workerURL+`, shared_concurrency: 5, cost: {rate: 180000000/m, estimate: 0.5},
    types: [A, {name: B, shared_concurrency: 2, group_rate: 120/m, cost: {estimate: 0}}]`, "")
	if err != nil {
		t.Fatal(err)
	}
	w := c.Workers[0]
	if w.SharedConcurrency != 5 || *w.Cost != (WorkerCost{Rate: CostRate{3e6, "180000000/m"}, Estimate: 0.5}) || w.Types[0].Cost != nil {
		t.Errorf("got %+v", w)
	}
	if b := w.Types[1]; b.SharedConcurrency != 2 || b.GroupRate.PerSecond != 2 || *b.Cost != (TypeCost{}) {
		t.Errorf("got %+v", b)
	}
	for _, hour := range []string{"{rate: 7/h, estimate: 7}", "{rate: 200000/m, estimate: 12000000}", "{rate: 0.3/h, estimate: 0.3}"} {
		if _, err := parseWorker("", workerURL+", cost: "+hour, ""); err != nil {
			t.Errorf("%s: %v", hour, err)
		}
	}
}

func TestSharedLimitProblems(t *testing.T) {
	const cost = "cost: {rate: 60/m, estimate: 1}, "
	for _, test := range []struct{ source, worker, want string }{
		{"", "shared_concurrency: 0", "shared_concurrency: is 0; expected 1 to 10000"},
		{"", "shared_concurrency: 2, types: [{name: A, shared_concurrency: 3}]", "must not exceed the worker's shared_concurrency (2)"},
		{"", "types: [{name: A, group_rate: NaN}]", "expected a rate"},
		{strings.Replace(taskMapping, "{", "{type: kind, ", 1), "types: [{name: A, group_rate: 1/s}]", "group_rate: requires outbox_tasks"},
		{"", "cost: 5", "cost: is a"},
		{"", "cost: {rate: 1/s}", "cost.estimate: is required"},
		{"", "cost: {estimate: 1}", "cost.rate: is required"},
		{"", "cost: {rate: NaN, estimate: 1}", "expected a rate"},
		{"", "cost: {rate: Inf, estimate: 1}", "expected a rate"},
		{"", "cost: {rate: 0/week, estimate: 1}", "expected a rate"},
		{"", "cost: {rate: 1/s, estimate: many}", "expected a number"},
		{"", "cost: {rate: 1/s, estimate: NaN}", "expected a positive number"},
		{"", "cost: {rate: 1/s, estimate: 0}", "expected a positive number"},
		{"", "cost: {rate: 1/s, estimate: Inf}", "must not exceed 3600"},
		{"", "cost: {rate: 60/m, estimate: 3601}", "cost.estimate: is 3601; must not exceed 3600"},
		{"", "types: [{name: A, cost: {estimate: 0}}]", "types[0].cost: requires the worker's cost"},
		{"", cost + "types: [{name: A, cost: {}}]", "types[0].cost.estimate: is required"},
		{"", cost + "types: [{name: A, cost: {rate: 1/s, estimate: 1}}]", "a type sets only estimate"},
		{"", cost + "types: [{name: A, cost: {estimate: -1}}]", "0 to exempt the type"},
		{"", cost + "types: [{name: A, cost: {estimate: NaN}}]", "0 to exempt the type"},
		{"", cost + "types: [{name: A, cost: {estimate: 3601}}]", "types[0].cost.estimate: is 3601"},
	} {
		_, err := parseWorker(test.source, workerURL+", "+test.worker, "")
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Count(err.Error(), "workers[0]") != 1 {
			t.Errorf("%s: got %v", test.worker, err)
		}
	}
}
