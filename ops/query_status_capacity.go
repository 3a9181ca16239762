package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops/internal/drain"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// overdueReport is the age from which a worker's report no longer counts toward an estimate. It is renewed every minute.
const overdueReport = 75 * time.Second

// queueWorkers has what the workers of a table have reported about their limits.
type queueWorkers struct {
	backlog store.DestinationStatus
	reports []*pauses.Report
	err     error // why they cannot be read
	samples *processReports
	limits  map[[2]string]*drain.Limit // by owner and key, so that types share them
}

// typeCapacity is how fast the tasks of a type can start.
type typeCapacity struct {
	flow drain.Type
	// obstacle is why none starts, or why its limits are unknown.
	obstacle string
	// reached is a limit that a worker's latest sample names.
	reached string
	// debt is the time until reported costs allow the next start.
	debt time.Duration
	// unmeasured reports that the duration of a task is unknown, so that its slots may allow less than flow does.
	unmeasured bool
	ofAllTypes bool   // its worker lists no types
	owner      string // see instance
}

// instance is a worker in one process, with its limits for one type.
type instance struct {
	pauses.Limits
	usage pauses.Usage
	// name is empty for a worker from task.New. owner identifies the worker in either case.
	name, owner string
	paused      bool
}

func (q *Queries) readQueueWorkers(ctx context.Context, d store.DestinationStatus) *queueWorkers {
	w := &queueWorkers{backlog: d, samples: q.readProcessReports(ctx), limits: map[[2]string]*drain.Limit{}}
	var all []process
	all, w.err = q.service.processes(ctx, nil)
	for _, p := range all {
		if p.report.Age < overdueReport {
			w.reports = append(w.reports, p.report)
		}
	}
	return w
}

func (w *queueWorkers) instancesFor(taskType string) (all []instance) {
	for _, r := range w.reports {
		i := slices.IndexFunc(r.Limits, func(l pauses.Limits) bool { return l.Type == taskType || l.Type == "" })
		if i < 0 {
			continue
		}
		x := instance{Limits: r.Limits[i]}
		if j := slices.IndexFunc(r.Settings, func(s pauses.Settings) bool { return s.Type == x.Type }); j >= 0 {
			x.name = r.Settings[j].Destination
		}
		if j := slices.IndexFunc(r.Usage, func(u pauses.Usage) bool { return u.Worker == x.name }); j >= 0 {
			x.usage = r.Usage[j]
		}
		x.owner = "worker " + cmp.Or(x.name, fmt.Sprint(convertAll(r.Limits, func(l pauses.Limits) string { return l.Type })))
		namesWorker := slices.ContainsFunc(r.Settings, func(s pauses.Settings) bool { return s.Destination == w.backlog.Name })
		x.paused = r.Applied[x.name] != 0 || r.Applied[w.backlog.Name] != 0 && !namesWorker
		all = append(all, x)
	}
	return all
}

func (w *queueWorkers) capacityFor(taskType string) (c typeCapacity) {
	all := w.instancesFor(taskType)
	active := slices.DeleteFunc(slices.Clone(all), func(x instance) bool { return x.paused || x.usage.Stalled })
	switch remaining := w.backlog.HeldTypes[taskType]; {
	case len(all) == 0:
		return typeCapacity{obstacle: w.absence()}
	case !slices.ContainsFunc(all, func(x instance) bool { return !x.paused }):
		return typeCapacity{obstacle: "the worker is paused"}
	case remaining > 0:
		return typeCapacity{obstacle: "the type is held for " + words.Age(remaining)}
	case w.isUnavailable(all[0].name):
		return typeCapacity{obstacle: "the application is unavailable"}
	case len(active) == 0:
		c.obstacle = "the running tasks take much longer than earlier ones"
	default:
		c = w.capacityOf(taskType, active)
	}
	for _, wait := range slices.Backward(w.samples.waits(w.backlog.Name)) {
		if wait.Type != "" && wait.Type != taskType {
			continue
		}
		if debt := wait.Until.Sub(w.samples.now); debt > store.MinCostDebt {
			c.reached, c.debt = settingOf(wait), debt
		} else if c.debt == 0 && wait.Kind != relay.WaitGroup {
			c.reached = settingOf(wait)
		}
	}
	return c
}

// absence says why no worker is known for a type.
func (w *queueWorkers) absence() string {
	switch {
	case w.err != nil:
		return "the workers' reports cannot be read"
	case len(w.reports) == 0 && w.samples.err != nil:
		return "workers cannot report without the ops tables"
	case len(w.reports) == 0:
		return "no running worker has reported"
	}
	return "no known worker runs this type"
}

// isUnavailable reports whether the latest sample of a process has an outage of a worker.
func (w *queueWorkers) isUnavailable(worker string) bool {
	for _, s := range w.samples.samples {
		if b := s.Destinations[w.backlog.Name].Breaker; b.State == relay.CircuitOpen.String() && strings.HasPrefix(b.Error, "worker "+worker+":") {
			return true
		}
	}
	return false
}

// capacityOf adds up the limits of each instance. All instances must agree on the others.
func (w *queueWorkers) capacityOf(taskType string, instances []instance) typeCapacity {
	x, ofType := instances[0], "type "+taskType
	var slots, workerSlots, instanceRate float64
	var seconds, costs []float64
	for _, each := range instances {
		slots, workerSlots, instanceRate = slots+float64(each.Concurrency), workerSlots+float64(each.WorkerConcurrency), instanceRate+each.InstanceRate
		if d, ok := each.usage.Slot[taskType]; ok {
			seconds = append(seconds, d.Seconds())
		}
		if cost, ok := each.usage.Cost[taskType]; ok {
			costs = append(costs, cost)
		}
	}
	c := typeCapacity{flow: drain.Type{Priority: x.Priority}, unmeasured: len(seconds) == 0, ofAllTypes: x.Type == "", owner: x.owner}
	use := func(owner, key string, value any, capacity, amount float64) {
		if id := [2]string{owner, key}; capacity > 0 && amount > 0 {
			w.limits[id] = cmp.Or(w.limits[id], &drain.Limit{Capacity: capacity})
			name := fmt.Sprint(key, ": ", value)
			if key == "concurrency" && x.Every.Seconds() > amount/2 { // the slots are idle for most of the time
				name = "every: " + words.Setting(x.Every)
			}
			c.flow.Uses = append(c.flow.Uses, drain.Use{Limit: w.limits[id], Name: name, Amount: amount})
		}
	}
	use(ofType, "rate", words.Rate(x.Rate, x.WrittenRate), x.Rate, 1)
	use(x.owner, "rate", words.Rate(x.WorkerRate, x.WrittenWorkerRate), x.WorkerRate, 1)
	use(x.owner, "instance_rate", words.Rate(x.InstanceRate, x.WrittenInstanceRate), instanceRate, 1)
	if x.CostEstimate > 0 {
		use(x.owner, "cost.rate", words.Rate(x.WorkerCostRate, x.WrittenCostRate), x.WorkerCostRate, meanOr(costs, x.CostEstimate))
	}
	running, every := meanOr(seconds, 0), x.Every.Seconds()
	use(ofType, "shared_concurrency", x.SharedConcurrency, float64(x.SharedConcurrency), running)
	use(x.owner, "shared_concurrency", x.WorkerSharedConcurrency, float64(x.WorkerSharedConcurrency), running)
	use(x.owner, "concurrency", x.WorkerConcurrency, workerSlots, running+every)
	use(ofType, "concurrency", x.Concurrency, slots, running+every)
	c.flow.GroupLimit, c.flow.GroupSpeed = groupLimit(x.Limits, running)
	return c
}

// groupLimit returns the lower of the limits of a group, whose tasks each run for some seconds.
func groupLimit(l pauses.Limits, seconds float64) (name string, perSecond float64) {
	if speed := float64(l.GroupConcurrency) / seconds; l.GroupConcurrency > 0 && seconds > 0 && (l.GroupRate == 0 || speed < l.GroupRate) {
		return fmt.Sprint("group_concurrency: ", l.GroupConcurrency), speed
	}
	return "group_rate: " + words.Rate(l.GroupRate, l.WrittenGroupRate), l.GroupRate
}

func meanOr(values []float64, otherwise float64) (mean float64) {
	if len(values) == 0 {
		return otherwise
	}
	for _, v := range values {
		mean += v / float64(len(values))
	}
	return mean
}
