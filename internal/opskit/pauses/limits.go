package pauses

import (
	"context"
	"time"
)

// Limits is the stored form of ops.TaskLimits.
type Limits struct {
	Type              string        `json:"type,omitempty"`
	Concurrency       int           `json:"concurrency"`
	GroupConcurrency  int           `json:"group_concurrency,omitempty"`
	Rate              float64       `json:"rate,omitempty"`
	WorkerConcurrency int           `json:"worker_concurrency"`
	WorkerRate        float64       `json:"worker_rate,omitempty"`
	InstanceRate      float64       `json:"instance_rate,omitempty"`
	Every             time.Duration `json:"every_ns,omitempty"`
	Prefetch          int           `json:"prefetch,omitempty"`

	SharedConcurrency       int     `json:"shared_concurrency,omitempty"`
	GroupRate               float64 `json:"group_rate,omitempty"`
	CostEstimate            float64 `json:"cost_estimate,omitempty"`
	WorkerSharedConcurrency int     `json:"worker_shared_concurrency,omitempty"`
	WorkerCostRate          float64 `json:"worker_cost_rate,omitempty"`

	Priority            int    `json:"priority,omitempty"`
	WrittenRate         string `json:"written_rate,omitempty"`
	WrittenGroupRate    string `json:"written_group_rate,omitempty"`
	WrittenWorkerRate   string `json:"written_worker_rate,omitempty"`
	WrittenInstanceRate string `json:"written_instance_rate,omitempty"`
	WrittenCostRate     string `json:"written_cost_rate,omitempty"`
}

// OfFailures returns the limits without those of the worker that do not apply to failure tasks.
func (l Limits) OfFailures() Limits {
	l.WorkerRate, l.InstanceRate, l.WorkerCostRate, l.CostEstimate, l.WorkerSharedConcurrency = 0, 0, 0, 0, 0
	l.WrittenWorkerRate, l.WrittenInstanceRate, l.WrittenCostRate = "", "", ""
	return l
}

// Usage is the stored form of task.Usage. Worker is empty for one from task.New.
type Usage struct {
	Worker  string                   `json:"worker,omitempty"`
	Slot    map[string]time.Duration `json:"slot_ns,omitempty"`
	Cost    map[string]float64       `json:"cost,omitempty"`
	Stalled bool                     `json:"stalled,omitempty"`
}

type (
	limitsKey struct{}
	usageKey  struct{}
)

// WithLimits is WithSettings for the limits of a task worker. Follow calls usage at each poll.
func WithLimits(ctx context.Context, limits []Limits, usage func() []Usage) context.Context {
	return context.WithValue(context.WithValue(ctx, limitsKey{}, limits), usageKey{}, usage)
}
