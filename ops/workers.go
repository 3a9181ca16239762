package ops

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Worker is a process that runs tasks.
type Worker struct {
	Process
	// ReportedAt is the time of its last report. A worker reports every minute.
	ReportedAt time.Time
	// Limits has one element for each of its types. It is empty if the worker does not report them.
	Limits []TaskLimits
}

// TaskLimits are the limits with which a worker runs one type, or all types if Type is empty.
// Rates are per second, and 0 means no limit. task.Config describes the settings.
type TaskLimits struct {
	Type             string
	Concurrency      int     // in each process
	GroupConcurrency int     // across all processes
	Rate             float64 // across all processes
	// These limits are shared by all types of the worker.
	WorkerConcurrency int     // in each process
	WorkerRate        float64 // across all processes
	InstanceRate      float64 // in each process
	Every             time.Duration
	Prefetch          int // in each process

	// These apply across all processes: three to the type, and two to all types of the worker.
	SharedConcurrency       int
	GroupRate               float64
	CostEstimate            float64 // 0 if WorkerCostRate does not apply to the type
	WorkerSharedConcurrency int
	WorkerCostRate          float64

	Priority int
	// These are the rates as the configuration has them, such as "30000/m". A Go program reports only numbers.
	WrittenRate, WrittenGroupRate, WrittenWorkerRate, WrittenInstanceRate, WrittenCostRate string
}

// Workers lists the workers that have reported in the last few minutes, by name. Without the ops
// tables there are none.
func (p *Pauses) Workers(ctx context.Context) ([]Worker, error) {
	all, err := p.processes(ctx, nil)
	return convertAll(all, func(p process) Worker {
		return Worker{p.Process, time.Now().Add(-p.report.Age), convertAll(p.report.Limits, func(l store.TaskLimits) TaskLimits { return TaskLimits(l) })}
	}), err
}
