// Package emptytasks has a queue without tasks. A queue in memory embeds it, and overrides the methods that it needs.
package emptytasks

import (
	"context"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Queue is a store.Tasks that stores nothing.
type Queue struct{}

var _ store.Tasks = Queue{}

// Features reports those of an adopted table that stores delays.
func (Queue) Features() store.TaskFeatures { return store.TaskFeatures{Delays: true} }

// Watch returns at once, so a worker only polls.
func (Queue) Watch(context.Context, func()) error { return nil }

// Take finds no task, and records no success.
func (Queue) Take(_ context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	return make([]store.TakeResult, len(p.Types)), nil
}

// Forecast leaves all types unknown, so a worker calls Take.
func (Queue) Forecast(context.Context, []store.TypeParams, time.Duration) map[string]bool { return nil }

// CountAttempt does nothing.
func (Queue) CountAttempt(context.Context, *store.Task) error { return nil }

// Renew does not extend the claim.
func (Queue) Renew(_ context.Context, t *store.Task) (time.Time, error) { return t.Until, nil }

// StopRequests finds none.
func (Queue) StopRequests(context.Context, []*store.Task) ([]*store.Task, error) { return nil, nil }

// Complete knows no task.
func (Queue) Complete(context.Context, outrider.Execer, *store.Task, string) error {
	return store.ErrFenced
}

// End knows no task.
func (Queue) End(context.Context, *store.Task, store.Outcome) error { return store.ErrFenced }

// AdjustCost does nothing.
func (Queue) AdjustCost(context.Context, string, time.Duration) error { return nil }

// ReportTroubles does nothing.
func (Queue) ReportTroubles(context.Context, map[*store.Task]store.TaskTrouble, time.Duration) error {
	return nil
}

// Warnings finds none.
func (Queue) Warnings(context.Context) ([]string, error) { return nil, nil }

// FollowPause never pauses the worker.
func (Queue) FollowPause(context.Context, *slog.Logger, store.WorkerReport, func(bool)) (stop func()) {
	return func() {}
}

// ValidateSchedule accepts every schedule.
func (Queue) ValidateSchedule(store.Schedule) error { return nil }

// RunSchedules enqueues nothing.
func (Queue) RunSchedules(context.Context, store.ScheduleParams) (store.ScheduleResult, error) {
	return store.ScheduleResult{Wait: time.Hour}, nil
}

// CheckFailureHandlers accepts them.
func (Queue) CheckFailureHandlers(context.Context) error { return nil }

// EndBatches ends none.
func (Queue) EndBatches(context.Context, []string) (int, error) { return 0, nil }

// Clean deletes nothing.
func (Queue) Clean(context.Context, time.Duration) (int, error) { return 0, nil }
