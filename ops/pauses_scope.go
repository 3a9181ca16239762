package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/store"
)

// PauseScope describes what the pause of one name stops in a task table.
//
// The pause of a worker stops that worker, and the pause of AllWorkers stops all of them.
//
// A table also has one queue, which keeps the name under which it was first registered, often that of
// its first worker. If no worker was known to have that name when it was paused, or 0.10.0 has recorded
// the pause, it stops all workers of each process that has no worker of that name. The name alone
// therefore does not show whether the other workers continue.
type PauseScope struct {
	// Workers are those that the pause stops in at least one process.
	Workers []string `json:"workers,omitempty"`
	// Types are the task types of those workers. It is empty if they can run any type.
	Types []string `json:"types,omitempty"`
	// Unpaused are the workers that neither this pause nor another one stops in all processes.
	Unpaused []string `json:"unpaused,omitempty"`
}

// Stops reports whether the pause delays the tasks of a type. An empty type stands for several.
func (s PauseScope) Stops(taskType string) bool {
	if len(s.Workers) == 0 {
		return len(s.Unpaused) == 0
	}
	return taskType == "" || len(s.Types) == 0 || slices.Contains(s.Types, taskType)
}

// Remainder returns a clause that names the workers that continue, or "".
func (s PauseScope) Remainder() string {
	switch len(s.Unpaused) {
	case 0:
		return ""
	case 1:
		return "worker " + s.Unpaused[0] + " is not paused"
	}
	return "the workers " + strings.Join(s.Unpaused, ", ") + " are not paused"
}

// NamedWorker is a configured or running worker, in all processes.
type NamedWorker struct {
	Name string
	// Types is empty if the worker can run any type.
	Types []string
	// Processes is the number of processes that have reported the worker in the last few minutes.
	Processes int
}

// NamedWorkers lists the workers of a task table by name.
func (p *Pauses) NamedWorkers(ctx context.Context) (workers []NamedWorker, _ error) {
	instances, err := p.readWorkerInstances(ctx)
	for _, name := range namesOfWorkers(instances) {
		own := slices.DeleteFunc(slices.Clone(instances), func(w workerInstance) bool { return w.name != name })
		worker := NamedWorker{Name: name, Types: typesOfWorkers(own)}
		if own[0].running {
			worker.Processes = len(own)
		}
		workers = append(workers, worker)
	}
	return workers, err
}

// ScopeOfPause returns what a new pause of a name would stop, apart from any other pause.
func (p *Pauses) ScopeOfPause(ctx context.Context, name string) (PauseScope, error) {
	instances, err := p.readWorkerInstances(ctx)
	pause := pauses.Pause{Destination: name, WorkerOnly: slices.Contains(namesOfWorkers(instances), name)}
	return scopeOfPause(pause, instances, nil), err
}

// overlappingPauses returns the names of the pauses that stop some of the workers that a name stands for.
// It follows a change that has committed, so after an error it returns those that it has found.
func (p *Pauses) overlappingPauses(ctx context.Context, name string) (names []string) {
	list, _ := p.PausedDestinations(ctx)
	if len(list) == 0 {
		return nil
	}
	resumed, _ := p.ScopeOfPause(ctx, name)
	for _, other := range list {
		overlaps := slices.ContainsFunc(other.Scope.Workers, func(worker string) bool { return slices.Contains(resumed.Workers, worker) })
		if overlaps || name == AllWorkers || other.Destination == AllWorkers {
			names = append(names, other.Destination)
		}
	}
	return names
}

// workerInstance is a worker in one process, or a configured worker that no process reports.
type workerInstance struct {
	name  string
	types []string // has "" for any type
	// queue is the name of the queue, or "" if a worker of the same process has that name.
	queue       string
	knowsScopes bool // see pauses.Report.KnowsScopes
	running     bool
}

// stoppedBy reports whether the worker obeys a pause.
func (w workerInstance) stoppedBy(p pauses.Pause) bool {
	switch p.Destination {
	case w.name:
		return true
	case AllWorkers:
		return w.knowsScopes
	case w.queue:
		return !p.WorkerOnly || !w.knowsScopes
	}
	return false
}

func (p *Pauses) readWorkerInstances(ctx context.Context) ([]workerInstance, error) {
	status, err := p.cfg.store.InspectLeases(ctx)
	if err != nil {
		return nil, err
	}
	running, err := p.processes(ctx, nil)
	return p.workerInstances(status, running), err
}

// workerInstances lists the workers of the running processes, and the configured ones that none of them has.
func (p *Pauses) workerInstances(status store.Status, running []process) (all []workerInstance) {
	for _, process := range running {
		r := process.report
		if r == nil || !r.Worker || len(r.Serves) == 0 {
			continue
		}
		settings := make([]DeliverySettings, len(r.Settings))
		for i, s := range r.Settings {
			settings[i] = DeliverySettings(s)
		}
		all = append(all, instancesOfProcess(r.Serves[0], r.Workers(), settings, r)...)
	}
	queue, reported := defaultQueue, namesOfWorkers(all)
	if len(status.Destinations) > 0 {
		queue = status.Destinations[0].Name
	}
	configured := instancesOfProcess(queue, p.cfg.Workers, p.cfg.Settings, nil)
	return append(all, slices.DeleteFunc(configured, func(w workerInstance) bool { return slices.Contains(reported, w.name) })...)
}

// instancesOfProcess returns the workers of one process. report is nil for the configured workers.
func instancesOfProcess(queue string, names []string, settings []DeliverySettings, report *pauses.Report) []workerInstance {
	return convertAll(names, func(name string) workerInstance {
		w := workerInstance{name: name, running: report != nil, knowsScopes: report == nil || report.KnowsScopes()}
		if !slices.Contains(names, queue) {
			w.queue = queue
		}
		for _, s := range settings {
			if s.Destination == name {
				w.types = append(w.types, s.Type)
			}
		}
		return w
	})
}

// scopeOfPause returns what one pause stops. A worker that one of others stops does not count as unpaused.
func scopeOfPause(pause pauses.Pause, all []workerInstance, others []pauses.Pause) PauseScope {
	var stopped, unpaused []workerInstance
	for _, w := range all {
		if w.stoppedBy(pause) {
			stopped = append(stopped, w)
		} else if !slices.ContainsFunc(others, w.stoppedBy) {
			unpaused = append(unpaused, w)
		}
	}
	return PauseScope{Workers: namesOfWorkers(stopped), Types: typesOfWorkers(stopped), Unpaused: namesOfWorkers(unpaused)}
}

func namesOfWorkers(workers []workerInstance) []string {
	return slices.Compact(slices.Sorted(slices.Values(convertAll(workers, func(w workerInstance) string { return w.name }))))
}

// typesOfWorkers returns nil if any of the workers can run any type.
func typesOfWorkers(workers []workerInstance) (types []string) {
	for _, w := range workers {
		if len(w.types) == 0 || slices.Contains(w.types, "") {
			return nil
		}
		types = append(types, w.types...)
	}
	return slices.Compact(slices.Sorted(slices.Values(types)))
}
