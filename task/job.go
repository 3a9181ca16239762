package task

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/store"
)

// job is a claimed task, from its claim until it no longer counts toward the worker's limits.
type job struct {
	*store.Task

	// These fields do not change once the job is in the queue.
	tasks      store.Tasks
	kind       *kind
	claimed    time.Time
	prefetched bool // it was claimed without a slot, and can wait for one
	probe      bool // it was claimed to test whether an outage has ended, so that outage does not release it

	// The mutex of the startQueue guards these fields. Those above the blank line no longer change once the job is running.
	unwanted bool      // it is released instead of run
	deferred bool      // it is released with a delay, because it cannot run beside another suspect
	aloneBy  time.Time // if it runs alone, the time at which it stops waiting for the other tasks; otherwise zero
	cohort   *cohort   // the jobs that were started with it

	stage     stage             // only slots.move changes it
	suspect   bool              // it counts in suspects.admitted
	checked   time.Time         // it had no request to stop at this time
	started   time.Time         // when its handler began, or zero
	ended     time.Time         // when it got its outcome, or zero
	recordErr error             // of the last attempt to record that outcome
	outcome   store.TaskOutcome // set once it is offered; the claim that has taken it sets Recorded

	// The job's goroutine shares these fields with its handler, with the renewal of its claim, and with watchStops.
	until     time.Time               // when the claim expires; only keep changes it
	cancel    context.CancelCauseFunc // ends the handler's context; set before the job's goroutine starts
	canceled  atomic.Bool             // see watchStops
	cost      taskcost.Meter
	mu        sync.Mutex // guards the following fields while the handler runs
	result    string
	completed bool // Complete was called

	rejected bool // the handler has rejected the task in time; only the job's goroutine uses it
	ownError bool // the error of the attempt comes from the program's own code
}

// cohort counts those of some jobs, which were started together, whose handlers have not returned.
type cohort struct{ running int }

func newJob(t *store.Task, k *kind, tasks store.Tasks) *job {
	now := time.Now()
	t.MaxAttempts, t.Start = cmp.Or(t.MaxAttempts, k.MaxAttempts), later(t.Start, now)
	return &job{Task: t, tasks: tasks, until: t.Until, kind: k, claimed: now, checked: now}
}

// alone reports whether the job runs apart from other suspects.
func (j *job) alone() bool { return !j.aloneBy.IsZero() }
