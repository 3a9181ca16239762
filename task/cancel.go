package task

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// ErrCanceled is the context.Cause of a Handler's context after a request to cancel its task. If the
// Handler then returns an error, the task is discarded. If it returns nil, the task is complete.
var ErrCanceled = errors.New("the task was canceled")

// A worker asks the store for requests to stop its tasks when one of them has not been checked for this long. Tasks that
// are claimed, start and end within these times cause no query.
const (
	runningStopCheck = time.Second
	waitingStopCheck = 100 * time.Millisecond // if its start is near
)

// watchStops applies the requests to stop a task, until ctx ends. It cancels the context of a running handler, and releases
// a task that has not started, which the store then discards. No start waits for the query, because late starts would break a rate.
func (s *scheduler) watchStops(ctx context.Context) {
	for pause(ctx, waitingStopCheck) {
		var jobs []*job
		var tasks []*store.Task
		now, due := time.Now(), false
		s.queue.each(func(j *job) {
			if j.stage <= running {
				jobs, tasks, due = append(jobs, j), append(tasks, j.Task), due || j.needsStopCheck(now)
			}
		})
		if !due {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, storeTimeout)
		requested, _ := s.cfg.Tasks.StopRequests(asking, tasks) // after an error, the next check can succeed
		cancel()
		s.queue.change(func() {
			for _, j := range jobs {
				if j.checked = now; j.stage == running && slices.Contains(requested, j.Task) {
					j.canceled.Store(true)
					j.cancel(ErrCanceled)
				}
			}
			// A task that is claimed as Canceled starts only to pass the request on to its endpoint.
			s.queue.releaseWaiting(func(j *job) bool { return !j.Canceled && slices.Contains(requested, j.Task) })
		})
	}
}

func (j *job) needsStopCheck(now time.Time) bool {
	if j.stage == running {
		return now.Sub(j.checked) >= runningStopCheck
	}
	return now.Sub(j.checked) >= waitingStopCheck && j.earliestStart().Sub(now) <= 2*waitingStopCheck
}
