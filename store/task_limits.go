package store

import "time"

const (
	// MaxCostDebt is how far the charges and reports of TakeParams.Cost can delay the next start.
	MaxCostDebt = time.Hour
	// MinCostDebt is the shortest delay by reports that the retry of a waiting task ends.
	MinCostDebt = 5 * time.Second
)

// TaskLimit names a limit in TakeParams.
type TaskLimit string

// The limits that Take reports.
const (
	LimitConcurrency TaskLimit = "Concurrency"
	LimitGroupEvery  TaskLimit = "GroupEvery"
	LimitCost        TaskLimit = "Cost"
)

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
