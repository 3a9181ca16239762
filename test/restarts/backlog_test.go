package restarts

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// These are as in testdata/outrider.yaml.
const (
	bulkType, pacedType = "Bulk", "Paced"
	bulkConcurrency     = 2
)

// keepBacklog adds tasks until ctx ends, so that size of them have not started.
func (s *scenario) keepBacklog(ctx context.Context, taskType string, size int, nth func(int) work) {
	var unstarted []string
	for n := 0; ctxtime.Sleep(ctx, 200*time.Millisecond); {
		var tasks []outrider.Task
		for unstarted = slices.DeleteFunc(unstarted, s.ledger.wasRequested); len(unstarted) < size; n++ {
			task := taskOf(taskType, nth(n))
			tasks, unstarted = append(tasks, task), append(unstarted, task.ID)
		}
		if _, err := s.db.outbox.AddTasks(s.t.Context(), outrider.WithoutTransaction(s.db), tasks...); err != nil && ctx.Err() == nil {
			s.t.Errorf("the application cannot add tasks: %v", err)
		}
	}
}

// awaitWaitingTasks waits until an instance has prefetched tasks, or has reserved several starts under the worker's rate.
// A busy machine can prevent both, so after two seconds the stop is an ordinary one.
func (s *scenario) awaitWaitingTasks(in *instance) {
	var waiting []row
	began := time.Now()
	s.await("claimed tasks that wait", func() bool {
		waiting = slices.DeleteFunc(in.claims(), func(r row) bool { return s.ledger.wasRequested(r.ID) })
		count := 0
		for _, r := range waiting {
			if r.Type == bulkType || s.sharedRate && r.Type == pacedType {
				count++
			}
		}
		return count > bulkConcurrency || time.Since(began) > 2*time.Second
	})
	for _, r := range waiting {
		s.waiting[r.ID] = in.current
	}
}

// logReleases counts the waiting tasks that another generation has run. The others started just before the stop.
func (s *scenario) logReleases() {
	released := map[string]int{}
	for id, holder := range s.waiting {
		if c, ok := s.ledger.last(id); ok && c.sender != holder {
			released[c.taskType]++
		}
	}
	s.t.Logf("%d tasks waited before the stops, with the worker's rate: %t; released: %v", len(s.waiting), s.sharedRate, released)
}
