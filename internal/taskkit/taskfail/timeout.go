package taskfail

import "time"

// DefaultTimeout limits an attempt of a task unless the user sets a limit. It is long, because a worker
// cannot stop an HTTP handler: a timeout only discards the handler's result, and repeats its work.
const DefaultTimeout = time.Hour

// DefaultPoll is how often a worker checks for tasks that have become due, unless the user sets an interval.
const DefaultPoll = 250 * time.Millisecond
