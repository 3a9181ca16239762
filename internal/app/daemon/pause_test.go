package daemon

import (
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
)

func TestReportedLimits(t *testing.T) {
	e := worker.Endpoint{Worker: config.Worker{Concurrency: 8, Rate: config.Rate{PerSecond: 50, Written: "3000/m"}, InstanceRate: config.Rate{PerSecond: 10}, Every: time.Second, Prefetch: 3}}
	all := pauses.Limits{Concurrency: 8, WorkerConcurrency: 8, WorkerRate: 50, WrittenWorkerRate: "3000/m", InstanceRate: 10, Every: time.Second, Prefetch: 3}
	if got := limitsOf(e); !slices.Equal(got, []pauses.Limits{all}) {
		t.Errorf("without types: %+v", got)
	}
	e.Types = []config.TaskType{{Name: "Mail"}, {Name: "Export", Concurrency: 2, GroupConcurrency: 1, Rate: config.Rate{PerSecond: 5}}}
	mail, export := all, all
	mail.Type = "Mail"
	export.Type, export.Concurrency, export.GroupConcurrency, export.Rate = "Export", 2, 1, 5
	if got := limitsOf(e); !slices.Equal(got, []pauses.Limits{mail, export}) {
		t.Errorf("with types: %+v", got)
	}
}

func TestReportedSharedLimits(t *testing.T) {
	e := worker.Endpoint{Worker: config.Worker{SharedConcurrency: 5, Cost: &config.WorkerCost{Rate: config.CostRate{PerSecond: 100}, Estimate: 7},
		Types: []config.TaskType{{Name: "Mail"}, {Name: "Export", SharedConcurrency: 2, GroupRate: config.Rate{PerSecond: 3}, Cost: &config.TypeCost{}}}}}
	want := []pauses.Limits{
		{Type: "Mail", WorkerSharedConcurrency: 5, WorkerCostRate: 100, CostEstimate: 7},
		{Type: "Export", WorkerSharedConcurrency: 5, WorkerCostRate: 100, SharedConcurrency: 2, GroupRate: 3},
	}
	if got := limitsOf(e); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}
