package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// relaysPage has the relays of a source's events and the workers of its tasks.
type relaysPage struct {
	ops.SourceStatus
	Workers []ops.Worker
	Types   []taskType
	// Named has the workers of all processes by name, with their pauses.
	Named []workerCard
	// WorkersProblem does not hide the relays, because a role may lack the privileges for tasks.
	WorkersProblem *web.Problem
	// ShowRelays is false if the source is used only for tasks.
	ShowRelays bool
}

// taskType has the running tasks of a type beside its limits. An empty name stands for all types.
type taskType struct {
	Name    string
	Running store.Count
	// Limits counts the workers for each description of limits.
	Limits map[string]int64
}

func loadRelays(ctx context.Context, v *view) (p relaysPage, err error) {
	if p.SourceStatus, err = loadStatus(ctx, v); err == nil && v.HasTasks {
		var workersErr error
		if p.Workers, p.Types, workersErr = loadWorkers(ctx, v); workersErr != nil {
			p.WorkersProblem = v.Site.Problem(workersErr)
		}
		p.Named = loadNamedWorkers(ctx, v)
	}
	p.ShowRelays = !v.Tasks && (len(p.Workers) == 0 || len(p.Relays) > 0 || len(p.Destinations) > 0)
	return p, err
}

// loadNamedWorkers returns the workers that it can read. loadWorkers reports an error of the same tables.
func loadNamedWorkers(ctx context.Context, v *view) []workerCard {
	s, err := v.Site.Service(ctx, v.Source, true)
	if err != nil {
		return nil
	}
	pauses, err := web.CachedFunc(ctx, s, "pauses", s.PausedDestinations)
	if err != nil { // a paused worker would appear to be active
		return nil
	}
	workers, _ := web.CachedFunc(ctx, s, "named workers", s.NamedWorkers)
	return workerCards(workers, pauses)
}

// workersOfType returns the names of the known workers that run a task type, separated by commas.
func workersOfType(ctx context.Context, v *view, taskType string) string {
	workers, _ := web.CachedFunc(ctx, v.service, "named workers", v.service.NamedWorkers) // the names are optional
	var names []string
	for _, w := range workers {
		if len(w.Types) == 0 || slices.Contains(w.Types, taskType) {
			names = append(names, w.Name)
		}
	}
	return strings.Join(names, ", ")
}

func loadWorkers(ctx context.Context, v *view) ([]ops.Worker, []taskType, error) {
	s, err := v.Site.Service(ctx, v.Source, true)
	if err != nil {
		return nil, nil, err
	}
	workers, workersErr := web.CachedFunc(ctx, s, "workers", s.Workers)
	running, err := web.Cached(ctx, s, s.Events, ops.EventsRequest{Where: "state:publishing", Limit: store.MaxRows})
	return workers, taskTypes(workers, running), cmp.Or(workersErr, err)
}

// taskTypes lists the types that a worker names, and those that have running tasks.
func taskTypes(workers []ops.Worker, running ops.EventPage) (types []taskType) {
	counts := map[string]int64{}
	for _, e := range running.Events {
		counts[e.Type]++
	}
	var limits []ops.TaskLimits
	for _, w := range workers {
		limits = append(limits, w.Limits...)
	}
	for _, l := range limits {
		if l.Type == "" {
			counts[""] = int64(len(running.Events))
		} else if _, ok := counts[l.Type]; !ok {
			counts[l.Type] = 0
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t := taskType{name, store.Count{N: counts[name], Estimate: running.Next != ""}, map[string]int64{}}
		for _, l := range limits {
			if l.Type == name || l.Type == "" {
				t.Limits[limitsText(l)]++
			}
		}
		types = append(types, t)
	}
	return types
}

func limitsText(l ops.TaskLimits) string {
	parts := []string{fmt.Sprintf("%d at once per worker", l.Concurrency)}
	add := func(applies bool, format string, value any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, value))
		}
	}
	add(l.Type != "" && l.WorkerConcurrency > l.Concurrency, "%d of all types", l.WorkerConcurrency)
	limited := max(l.GroupConcurrency, l.SharedConcurrency, l.WorkerSharedConcurrency) > 0 || max(l.Rate, l.WorkerRate, l.InstanceRate, l.GroupRate, l.CostEstimate) > 0
	add(l.Prefetch > 0 && !limited, "prefetch %d", l.Prefetch)
	add(l.SharedConcurrency > 0, "%d across workers", l.SharedConcurrency)
	add(l.WorkerSharedConcurrency > 0, "%d of all types across workers", l.WorkerSharedConcurrency)
	add(l.GroupConcurrency > 0, "%d per group", l.GroupConcurrency)
	add(l.Rate > 0, "rate %s", words.Rate(l.Rate, l.WrittenRate))
	add(l.GroupRate > 0, "rate per group %s", words.Rate(l.GroupRate, l.WrittenGroupRate))
	add(l.CostEstimate > 0, "estimated cost %s", fmt.Sprintf("%.12g of %s", l.CostEstimate, words.Rate(l.WorkerCostRate, l.WrittenCostRate)))
	add(l.WorkerRate > 0, "rate of all types %s", words.Rate(l.WorkerRate, l.WrittenWorkerRate))
	add(l.InstanceRate > 0, "rate per worker %s", words.Rate(l.InstanceRate, l.WrittenInstanceRate))
	add(l.Every > 0, "%s between tasks", words.Setting(l.Every))
	return strings.Join(parts, " · ")
}
