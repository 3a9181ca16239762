package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// overdueReport is the age from which a worker's report is ignored, because its process may have crashed.
// A report is renewed every minute.
const overdueReport = 75 * time.Second

// reportedWorkers has the workers of a task table as they describe themselves. It has an element for each process,
// the most recent report first. Diagnoses and estimates both take the reasons for a wait from it, and derive none.
type reportedWorkers []workerProcess

// workerProcess has the workers of one process.
type workerProcess struct {
	// types has the worker that runs each type. The name of the type is empty for a worker that lists none.
	types map[string]instance
	// reportsWaits is false for a process of 0.10.0, whose waits are known only from samples.
	reportsWaits bool
}

// instance is a worker in one process, with its limits for one type.
type instance struct {
	store.TaskLimits
	state store.WorkerState
	// name is empty for a worker from task.New. owner identifies the worker in either case.
	name, owner string
	// paused reports that the process has confirmed a pause of the worker.
	paused bool
}

// newReportedWorkers reads the reports of some processes. queue is the name of the table's destination.
func newReportedWorkers(running []process, samples *processReports, queue string) (workers reportedWorkers) {
	var reports []*pauses.Report
	for _, p := range running {
		if p.report != nil && p.report.Age < overdueReport {
			reports = append(reports, p.report)
		}
	}
	slices.SortStableFunc(reports, func(a, b *pauses.Report) int { return cmp.Compare(a.Age, b.Age) })
	for _, r := range reports {
		workers = append(workers, newWorkerProcess(r, samples, queue))
	}
	return workers
}

// newWorkerProcess joins the parts of a report, which refer to each other by the names of types and workers.
func newWorkerProcess(r *pauses.Report, samples *processReports, queue string) workerProcess {
	p := workerProcess{types: map[string]instance{}, reportsWaits: r.Release != ""}
	names := map[string]string{} // of the workers, by type
	for _, s := range r.Settings {
		names[s.Type] = s.Destination
	}
	states := map[string]store.WorkerState{} // by the name of the worker
	for _, state := range r.States {
		if !p.reportsWaits {
			state = samples.withSampledWaits(state, queue)
		}
		states[state.Worker] = state
	}
	types := convertAll(r.Limits, func(l store.TaskLimits) string { return l.Type })
	slices.Sort(types)
	unnamed := fmt.Sprint(types)
	namesWorker := slices.ContainsFunc(r.Settings, func(s pauses.Settings) bool { return s.Destination == queue })
	for _, l := range r.Limits {
		name := names[l.Type]
		x := instance{TaskLimits: l, state: states[name], name: name, owner: "worker " + cmp.Or(name, unnamed)}
		x.paused = r.PausesAll() || r.Applied[name] != 0 || r.Applied[queue] != 0 && !namesWorker
		p.types[l.Type] = x
	}
	return p
}

// withSampledWaits completes the state of a worker of 0.10.0, which records its limits in samples. During an outage,
// such a worker names a limit that it has not reached, so the outage replaces its limits.
func (r *processReports) withSampledWaits(state store.WorkerState, queue string) store.WorkerState {
	for _, s := range r.samples {
		b := s.Destinations[queue].Breaker
		if b.State == relay.CircuitOpen.String() && strings.HasPrefix(b.Error, "worker "+state.Worker+":") {
			state.Waits = []store.ReportedWait{{Reason: store.WaitOutage}}
			return state
		}
	}
	for _, w := range r.waits(queue) {
		switch {
		case w.Worker != state.Worker, w.Setting == "group_concurrency": // the rows show which groups are full
		case w.Setting == "poll":
			state.Poll, _ = time.ParseDuration(w.Value)
		default: // the other keys are also the names of their reasons
			wait := store.ReportedWait{Reason: store.WaitReason(w.Setting), OfType: w.OfType, Until: w.Until}
			if w.Type != "" {
				wait.Types = []string{w.Type}
			}
			state.Waits = append(state.Waits, wait)
		}
	}
	return state
}

// reportWaits reports whether there are workers, and none of them needs samples to name its waits.
func (w reportedWorkers) reportWaits() bool {
	return len(w) > 0 && !slices.ContainsFunc(w, func(p workerProcess) bool { return !p.reportsWaits })
}

// instancesFor returns the worker that runs a type in each process that has one.
func (w reportedWorkers) instancesFor(taskType string) (all []instance) {
	for _, p := range w {
		if x, ok := p.instanceFor(taskType); ok {
			all = append(all, x)
		}
	}
	return all
}

// instanceFor returns the worker of the process that runs a type, if it has one.
func (p workerProcess) instanceFor(taskType string) (instance, bool) {
	x, ok := p.types[taskType]
	if !ok {
		x, ok = p.types[""]
	}
	return x, ok
}

// waits returns the reasons that the instance reports for its type. Only a worker of 0.10.0 can have several.
func (x instance) waits() (waits []taskWait) {
	if x.paused { // the confirmation is written before the reason
		return []taskWait{{store.ReportedWait{Reason: store.WaitPaused}, x}}
	}
	for _, w := range x.state.Waits {
		if len(w.Types) == 0 || slices.Contains(w.Types, x.Type) {
			waits = append(waits, taskWait{w, x})
		}
	}
	return waits
}

// obstacle says why the instance starts no task of its type for an unknown time, or returns "".
func (x instance) obstacle() string {
	for _, w := range x.waits() {
		if text := obstacleTexts[w.Reason]; text.lasts {
			return text.cause
		}
	}
	return ""
}

// chooseWait returns the reason for which a task waits, given the instances that run its type.
//
// Any of them can start the task. If one has reached a limit, the task waits for that limit, whatever keeps the others
// from claiming. A limit that all instances share precedes that of one process, because more workers would not help. A
// reason such as an outage applies only if every instance has one. rated reports that group_rate applies to the task.
func chooseWait(instances []instance, rated bool) (chosen taskWait, ok bool) {
	var limits, obstacles []taskWait
	for _, x := range instances {
		waits := x.waits()
		if i := slices.IndexFunc(waits, func(w taskWait) bool { return w.isLimit() && (rated || w.Reason != store.WaitGroupRate) }); i >= 0 {
			limits = append(limits, waits[i])
		} else if len(waits) > 0 && !waits[0].isLimit() {
			obstacles = append(obstacles, waits[0])
		}
	}
	if len(limits) > 0 {
		shared := slices.IndexFunc(limits, func(w taskWait) bool { return limitTexts[w.Reason].more == workersDoNotHelp })
		return limits[max(shared, 0)], true
	}
	if len(obstacles) == 0 || len(obstacles) < len(instances) {
		return taskWait{}, false
	}
	return obstacles[0], true
}
