package taskfail

import "time"

// DefaultTimeout limits an attempt of a task unless the user sets a limit. It is long, because a worker
// cannot stop an HTTP handler: a timeout only discards the handler's result, and repeats its work.
const DefaultTimeout = time.Hour
