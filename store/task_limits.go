package store

import "time"

const (
	// MaxCostDebt is how far the charges and reports of TypeParams.Cost can delay the next start.
	MaxCostDebt = time.Hour
	// MinCostDebt is the shortest delay by reports that the retry of a waiting task ends.
	MinCostDebt = 5 * time.Second
)

// TaskConcurrency limits the claims that all workers together can have.
type TaskConcurrency struct {
	// Name is the same in all workers that share the limit.
	Name string
	// Types are those whose claims count. Empty: all.
	Types []string
	Limit int
}
