package console

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestPrefetchIsShownOnlyWhereItApplies(t *testing.T) {
	for limits, want := range map[ops.TaskLimits]bool{
		{}:                                 false,
		{Prefetch: 8}:                      true,
		{Prefetch: 8, GroupConcurrency: 1}: false,
		{Prefetch: 8, Rate: 1}:             false,
		{Prefetch: 8, WorkerRate: 1}:       false,
		{Prefetch: 8, InstanceRate: 1}:     false,
	} {
		if text := limitsText(limits); strings.Contains(text, "prefetch") != want {
			t.Errorf("%+v: %s", limits, text)
		}
	}
}

func TestSharedLimitsAreShown(t *testing.T) {
	for limits, want := range map[ops.TaskLimits]string{
		{SharedConcurrency: 2}:                               "2 across workers",
		{WorkerSharedConcurrency: 5}:                         "5 of all types across workers",
		{GroupRate: 0.1}:                                     "rate per group 6/m",
		{WorkerCostRate: 200_000.0 / 60, CostEstimate: 0.25}: "estimated cost 0.25 of 200000/m",
		{Rate: 500, WrittenRate: "30000/m"}:                  "rate 30000/m",
		{WorkerRate: 1.0 / 86400}:                            "rate of all types 1/d",
		{WorkerCostRate: 1}:                                  "prefetch 8", // the type is exempt
	} {
		limits.Concurrency, limits.Prefetch = 1, 8
		if text := limitsText(limits); text != "1 at once per worker · "+want {
			t.Errorf("%+v: %s", limits, text)
		}
	}
}
