package store

import (
	"context"
	"time"
)

const (
	// MaxCostDebt is how far the charges and reports of TakeParams.Cost can delay the next start.
	MaxCostDebt = time.Hour
	// MinCostDebt is the shortest delay by reports that the retry of a waiting task ends.
	MinCostDebt = 5 * time.Second
)

// TaskLimit names a field of TakeParams that only a TaskLimiter applies.
type TaskLimit string

// The limits of a TaskLimiter.
const (
	LimitConcurrency TaskLimit = "Concurrency"
	LimitGroupEvery  TaskLimit = "GroupEvery"
	LimitCost        TaskLimit = "Cost"
)

// TaskLimiter is a Tasks that can apply further limits across all workers.
type TaskLimiter interface {
	// Enforces reports whether Take applies a limit. A worker that needs another one does not start.
	Enforces(limit TaskLimit) bool

	// AdjustCost moves the next start under a TakeParams.Cost: later if by is positive, and otherwise earlier.
	// It can wait for a lock. After an error, the adjustment may have been applied.
	AdjustCost(ctx context.Context, name string, by time.Duration) error
}

// TaskConcurrency limits the claims that all workers together can have.
type TaskConcurrency struct {
	// Name is the same in all workers that share the limit.
	Name string
	// Types are those whose claims count. Empty: all.
	Types []string
	Limit int
}

// ReachedLimit is the limit for which Take has returned no task. The zero value is none.
type ReachedLimit struct {
	Limit TaskLimit
	// Index, for LimitConcurrency, is that in TakeParams.Concurrency.
	Index int
	// For, for LimitCost, is the time until the next start, unless a report changes it.
	For time.Duration
}
