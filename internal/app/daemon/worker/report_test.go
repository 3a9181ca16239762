package worker_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestReportedLimits(t *testing.T) {
	t.Parallel()
	all := store.TaskLimits{Concurrency: 8, WorkerConcurrency: 8, WorkerRate: 50, WrittenWorkerRate: "3000/m", InstanceRate: 10, WrittenInstanceRate: "10/s",
		Every: time.Second, WorkerSharedConcurrency: 5, WorkerCostRate: 100, WrittenCostRate: "100/s", CostEstimate: 7}
	mail, export := all, all
	mail.Type = "Mail"
	export.Type, export.Priority, export.CostEstimate = "Export", 1, 0
	export.Concurrency, export.GroupConcurrency, export.SharedConcurrency = 2, 1, 3
	export.Rate, export.WrittenRate, export.GroupRate, export.WrittenGroupRate = 5, "300/m", 3, "3/s"
	failure := store.TaskLimits{Type: "Mail" + store.FailureSuffix, Concurrency: 8, WorkerConcurrency: 8, Every: time.Second}

	const limits = "concurrency: 8, rate: 3000/m, instance_rate: 10/s, every: 1s, shared_concurrency: 5, cost: {rate: 100/s, estimate: 7}"
	const types = `, types: [{name: Mail, on_failed: true}, ` +
		`{name: Export, priority: 1, concurrency: 2, group_concurrency: 1, shared_concurrency: 3, rate: 300/m, group_rate: 3/s, cost: {estimate: 0}}]`
	for settings, want := range map[string][]store.TaskLimits{
		limits:                        {all},
		limits + types:                {export, mail, failure},
		"concurrency: 2, prefetch: 3": {{Concurrency: 2, WorkerConcurrency: 2, Prefetch: 3}},
	} {
		q := newQueue(t)
		pool, _ := q.start(q.serve(func(http.ResponseWriter, *http.Request) {}), settings)
		if got := pool.Limits(); !slices.Equal(got, want) {
			t.Errorf("%s:\ngot  %+v\nwant %+v", settings, got, want)
		}
		if states := pool.States(); len(states) != 1 || states[0].Worker != "w0" {
			t.Errorf("%s: the states are %+v", settings, states)
		}
	}
}
