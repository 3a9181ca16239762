package service

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// AnyTask is the key of Config.Tasks for a handler of all task types, such as those of an adopted
// table without a type. It must be the only key of the table's only worker, and only its Do can be set.
const AnyTask = ""

// Worker runs some task types with its own slots, limits, retries and SLA. Operators pause it by its
// name. A zero field takes its value from the file's worker of the same name, which must have no url,
// or else has the default.
//
// If none of RetryDelay, Backoff and MaxAttempts is set, a task in outbox_tasks has five attempts, with
// delays of 30 seconds, and 2, 8 and 30 minutes. A type with its own MaxAttempts waits 30 seconds each time.
type Worker struct {
	// Name identifies the worker in logs and commands. It has up to 63 lowercase letters, digits,
	// '-' and '_'. Default: "tasks".
	Name string

	// Tasks are the worker's handlers, by task type; see task.Types. They are required in
	// Config.Workers. Config.Worker has Config.Tasks instead.
	Tasks map[string]task.Type

	// Concurrency is the number of the worker's tasks that this process runs at once. Default: 1.
	Concurrency int

	// SharedConcurrency is the number of its tasks that run at once in all processes. Default: no limit.
	SharedConcurrency int

	// Prefetch is the number of claims that this process can hold beyond Concurrency. A crash also
	// uses an attempt of each; see task.Config. It cannot be combined with Every. Default: 0.
	Prefetch int

	// Every is a fixed delay after each task, in each concurrency slot. Default: none.
	Every time.Duration

	// Rate limits the tasks that start per second in this process, and SharedRate those that
	// start in all processes. Default: no limit.
	Rate, SharedRate float64

	// Cost limits what the tasks use together in all processes, such as tokens. Both of its fields
	// are required; see task.ReportCost. Default: no limit.
	Cost task.Cost

	// Timeout limits one attempt. Default: one hour; on an adopted table without ClaimedBy, just under StuckAfter.
	Timeout time.Duration

	// RetryDelay is a constant delay after each failed attempt. Default: the growing delays that are
	// described above, or 30 s where they do not apply.
	RetryDelay time.Duration

	// Backoff doubles the delay after each failed attempt. If one of its fields is set, Base
	// defaults to RetryDelay, and Cap to one hour.
	Backoff task.Backoff

	// MaxAttempts is the number of attempts after which a task is marked FAILED. Default: 5.
	MaxAttempts int

	// Poll is the polling interval while no task is due. Default: 250 ms.
	Poll time.Duration

	// SLA is the longest time that a due task of this worker should wait. Status and the metrics
	// report a breach. Default: 5 min.
	SLA time.Duration
}

// workers converts the short form or Workers. Package config checks the limits, and that each type
// has one worker, because both also depend on the file.
func (c Config) workers() ([]config.Worker, error) {
	hasWorker := !reflect.ValueOf(c.Worker).IsZero()
	switch {
	case len(c.Workers) > 0 && (len(c.Tasks) > 0 || hasWorker):
		return nil, errors.New("Config.Workers cannot be combined with Config.Tasks or Config.Worker; move them to an element of Config.Workers")
	case len(c.Worker.Tasks) > 0:
		return nil, errors.New("Config.Worker.Tasks is set; move the handlers to Config.Tasks, or the worker to Config.Workers")
	case len(c.Tasks) > 0:
		c.Worker.Tasks = c.Tasks
		w, err := c.Worker.program("Config", c.WrapHandler)
		return []config.Worker{w}, err
	case hasWorker:
		return nil, errors.New("Config.Worker requires Config.Tasks")
	}
	var all []config.Worker
	for i, each := range c.Workers {
		field := fmt.Sprintf("Config.Workers[%d]", i)
		w, err := each.program(field, c.WrapHandler)
		if err != nil {
			return nil, err
		}
		if first := slices.IndexFunc(all, func(other config.Worker) bool { return other.Name == w.Name }); first >= 0 {
			return nil, fmt.Errorf("Config.Workers[%d] and %s are both named %q; give each worker its own Name", first, field, w.Name)
		}
		all = append(all, w)
	}
	return all, nil
}

// program converts the worker. field is the name that errors give to the struct that has its Tasks.
func (w Worker) program(field string, wrap func(task.Handler) task.Handler) (config.Worker, error) {
	p := config.Worker{
		Name: cmp.Or(w.Name, "tasks"), Handlers: config.TaskHandlers{}, Concurrency: w.Concurrency, Prefetch: w.Prefetch, Every: w.Every,
		InstanceRate: config.Rate{PerSecond: w.Rate}, Rate: config.Rate{PerSecond: w.SharedRate}, Timeout: w.Timeout,
		RetryDelay: w.RetryDelay, MaxAttempts: w.MaxAttempts, Poll: w.Poll, SharedConcurrency: w.SharedConcurrency,
	}
	if len(w.Tasks) == 0 {
		return p, fmt.Errorf("%s.Tasks is empty; give the worker a handler, or remove it", field)
	}
	if w.Cost != (task.Cost{}) {
		p.Cost = &config.WorkerCost{Rate: config.CostRate{PerSecond: w.Cost.Rate}, Estimate: config.Amount(w.Cost.Estimate)}
	}
	if w.SLA != 0 {
		p.SLA = &config.SLA{MaxAge: w.SLA}
	}
	if w.Backoff != (task.Backoff{}) {
		p.Backoff = &config.TaskBackoff{Base: w.Backoff.Base, Cap: w.Backoff.Cap}
	}
	if err := w.addTypes(&p, field, wrap); err != nil {
		return p, err
	}
	return p, w.addSchedules(&p, field)
}

// addTypes adds the handlers and the limits of Tasks to p. A failure handler becomes a type of its own.
func (w Worker) addTypes(p *config.Worker, field string, wrap func(task.Handler) task.Handler) error {
	types := maps.Clone(w.Tasks)
	for name, t := range w.Tasks {
		if t.OnFailed != nil && name != AnyTask {
			failures := types[name+store.FailureSuffix]
			failures.Do = t.OnFailed
			types[name+store.FailureSuffix] = failures
		}
	}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		t := types[name]
		if t.Do != nil && wrap != nil {
			t.Do = wrap(t.Do)
			if t.Do == nil {
				return errors.New("Config.WrapHandler has returned nil")
			}
		}
		p.Handlers[name] = t.Do
		typed := config.TaskType{
			Name: name, Priority: t.Priority, Concurrency: t.Concurrency, Rate: config.Rate{PerSecond: t.SharedRate}, Timeout: t.Timeout, MaxAttempts: t.MaxAttempts,
			GroupConcurrency: t.GroupConcurrency, GroupRate: config.Rate{PerSecond: t.GroupRate}, SharedConcurrency: t.SharedConcurrency, OnFailed: t.OnFailed != nil,
		}
		if t.CostEstimate != nil {
			typed.Cost = &config.TypeCost{Estimate: config.Amount(*t.CostEstimate)}
		}
		switch {
		case t.Do == nil:
			return fmt.Errorf("%s.Tasks[%q].Do is nil", field, name)
		case name != AnyTask:
			p.Types = append(p.Types, typed)
		case len(w.Tasks) > 1 || typed != config.TaskType{}:
			return fmt.Errorf("%s.Tasks[AnyTask] must be the only entry and have only Do; set its limits in the Worker", field)
		}
	}
	return nil
}

// addSchedules adds the schedules of Tasks to p.
func (w Worker) addSchedules(p *config.Worker, field string) error {
	for _, name := range slices.Sorted(maps.Keys(w.Tasks)) {
		s := w.Tasks[name].Schedule
		if s == (task.Schedule{}) {
			continue
		}
		if name == AnyTask {
			return fmt.Errorf("%s.Tasks[AnyTask] cannot have a Schedule, which needs a task type", field)
		}
		if _, err := recurrence.Rule(s).Parse(); err != nil {
			return fmt.Errorf("%s.Tasks[%q].Schedule: %w", field, name, err)
		}
		p.Schedules = append(p.Schedules, config.Schedule{Type: name, Cron: s.Cron, Zone: s.Zone, Every: s.Every})
	}
	return nil
}
