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
}

type limitsKey struct{}

// WithLimits is WithSettings for the limits of a task worker.
func WithLimits(ctx context.Context, limits []Limits) context.Context {
	return context.WithValue(ctx, limitsKey{}, limits)
}
