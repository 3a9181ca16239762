package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops/internal/drain"
	"github.com/outrider-dev/outrider/store"
)

// queueWorkers has what the workers of a table have reported about their limits.
type queueWorkers struct {
	backlog store.DestinationStatus
	workers reportedWorkers
	err     error // why their reports cannot be read
	samples *processReports
	limits  map[[2]string]*drain.Limit // by owner and key, so that types share them
}

// typeCapacity is how fast the tasks of a type can start.
type typeCapacity struct {
	flow drain.Type
	// obstacle is why none starts, or why its limits are unknown.
	obstacle string
	// reached is a limit that a worker reports for the type.
	reached string
	// debt is the time until reported costs allow the next start.
	debt time.Duration
	// unmeasured reports that the duration of a task is unknown, so that its slots may allow less than flow does.
	unmeasured bool
	ofAllTypes bool   // its worker lists no types
	owner      string // see instance
}

func (q *Queries) readQueueWorkers(ctx context.Context, d store.DestinationStatus) *queueWorkers {
	samples := q.readProcessReports(ctx)
	running, err := q.service.processes(ctx, nil)
	return &queueWorkers{backlog: d, workers: newReportedWorkers(running, samples, d.Name), err: err, samples: samples, limits: map[[2]string]*drain.Limit{}}
}

// capacityFor adds up the instances that can start the tasks of a type. If there is none, the result has the obstacle.
func (w *queueWorkers) capacityFor(taskType string) (c typeCapacity) {
	all := w.workers.instancesFor(taskType)
	claiming := slices.DeleteFunc(slices.Clone(all), func(x instance) bool { return x.obstacle() != "" })
	active := slices.DeleteFunc(slices.Clone(claiming), func(x instance) bool { return x.state.Stalled })
	unpaused := slices.IndexFunc(all, func(x instance) bool { return !x.paused })
	switch remaining := w.backlog.HeldTypes[taskType]; {
	case len(all) == 0:
		return typeCapacity{obstacle: w.absence()}
	case unpaused < 0:
		return typeCapacity{obstacle: all[0].obstacle()}
	case remaining > 0:
		return typeCapacity{obstacle: "the type is held for " + words.Age(remaining)}
	case len(claiming) == 0:
		return typeCapacity{obstacle: all[unpaused].obstacle()}
	case len(active) == 0:
		c.obstacle = "the running tasks take much longer than earlier ones"
	default:
		c = w.capacityOf(taskType, active)
	}
	if wait, ok := chooseWait(claiming, false); ok && wait.isLimit() {
		c.reached = wait.limit()
		if debt := wait.Until.Sub(w.samples.now); debt > store.MinCostDebt {
			c.debt = debt
		}
	}
	return c
}

// absence says why no worker is known for a type.
func (w *queueWorkers) absence() string {
	switch {
	case w.err != nil:
		return "the workers' reports cannot be read"
	case len(w.workers) == 0 && w.samples.err != nil:
		return "workers cannot report without the ops tables"
	case len(w.workers) == 0:
		return "no running worker has reported"
	}
	return "no known worker runs this type"
}

// capacityOf adds up the limits of each instance. All instances must agree on the others.
func (w *queueWorkers) capacityOf(taskType string, instances []instance) typeCapacity {
	x, ofType := instances[0], "type "+taskType
	var slots, workerSlots, instanceRate float64
	var seconds, costs []float64
	for _, each := range instances {
		slots, workerSlots, instanceRate = slots+float64(each.Concurrency), workerSlots+float64(each.WorkerConcurrency), instanceRate+each.InstanceRate
		if d, ok := each.state.Slot[taskType]; ok {
			seconds = append(seconds, d.Seconds())
		}
		if cost, ok := each.state.Cost[taskType]; ok {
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
	c.flow.GroupLimit, c.flow.GroupSpeed = groupLimit(x.TaskLimits, running)
	return c
}

// groupLimit returns the lower of the limits of a group, whose tasks each run for some seconds.
func groupLimit(l store.TaskLimits, seconds float64) (name string, perSecond float64) {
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
