package pauses

import (
	"maps"
	"slices"
)

// Workers returns the names of the workers of a process that runs tasks. Serves has the queue's name
// first. A worker of task.New has no other name.
func (r Report) Workers() []string {
	if len(r.Serves) > 1 {
		return r.Serves[1:]
	}
	return r.Serves
}

// KnowsScopes reports whether the process obeys AllWorkers and Pause.WorkerOnly. One of 0.10.0 does not.
func (r Report) KnowsScopes() bool { return r.Release != "" }

// Exempt reports whether a pause is limited to a worker that the process does not have.
func (r Report) Exempt(p Pause) bool {
	return p.WorkerOnly && r.KnowsScopes() && r.Serves != nil && !slices.Contains(r.Workers(), p.Destination)
}

// PausesAll reports whether the process has stopped its workers for a pause of AllWorkers.
func (r Report) PausesAll() bool {
	_, applied := r.Applied[AllWorkers]
	return applied && r.KnowsScopes()
}

// pausedNames returns the names of the applied pauses. AllWorkers also stands for each name in Serves.
func (r Report) pausedNames() []string {
	names := slices.Collect(maps.Keys(r.Applied))
	if r.PausesAll() {
		names = append(names, r.Serves...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
