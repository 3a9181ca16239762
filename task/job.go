package task

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// job is a claimed task, from its claim until it no longer counts toward the worker's limits.
type job struct {
	hand

	// These fields do not change once the job is in the queue.
	kind       *kind
	claimed    time.Time
	prefetched bool // it was claimed without a slot, and can wait for one
	probe      bool // it was claimed to test whether an outage has ended, so that outage does not release it

	// The mutex of the startQueue guards these fields. Those above the blank line no longer change once the job is running.
	unwanted bool      // it is released instead of run
	deferred bool      // it is released with a delay, because it cannot run beside another suspect
	aloneBy  time.Time // if it runs alone, the time at which it stops waiting for the other tasks; otherwise zero
	cohort   *cohort   // the jobs that were started with it

	stage    stage     // only slots.move changes it
	suspect  bool      // it counts in suspects.admitted
	checked  time.Time // it had no request to stop at this time
	progress progress
	success  store.TaskSuccess // set once it is offered; the claim that has taken it sets Recorded
}

// cohort counts those of some jobs, which were started together, whose handlers have not returned.
type cohort struct{ running int }

func newJob(t *store.Task, k *kind, tasks store.Tasks) *job {
	now := time.Now()
	t.MaxAttempts, t.Start = cmp.Or(t.MaxAttempts, k.MaxAttempts), later(t.Start, now)
	return &job{hand: hand{tasks: tasks, Task: t, until: t.Until}, kind: k, claimed: now, checked: now}
}

// alone reports whether the job runs apart from other suspects.
func (j *job) alone() bool { return !j.aloneBy.IsZero() }
