package rowstore

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/rowstore/internal/schedules"
	"github.com/outrider-dev/outrider/store"
)

var _ store.ScheduleOperator = (*Store)(nil)

// ValidateSchedule implements store.Tasks.
func (*Tasks) ValidateSchedule(s store.Schedule) error {
	if err := recurrence.CheckName(s.Name); err != nil {
		return fmt.Errorf("its name %w", err)
	}
	_, err := recurrence.Rule{Cron: s.Cron, Zone: s.Zone, Every: s.Every}.Parse()
	return err
}

// RunSchedules implements store.Tasks.
func (q *Tasks) RunSchedules(ctx context.Context, p store.ScheduleParams) (store.ScheduleResult, error) {
	return q.schedules.RunSchedules(ctx, p)
}

// CheckSchedules returns an error with a hint if the table is adopted, or if the
// privileges for recurring tasks are missing. It changes nothing.
func (s *Store) CheckSchedules(ctx context.Context) error { return schedules.Check(ctx, s.outbox) }

// StoresSchedules implements store.ScheduleOperator. It is true only for OutboxTasks.
func (s *Store) StoresSchedules() bool { return s.outbox.NativeTasks }

// HasSchedule implements store.ScheduleOperator.
func (s *Store) HasSchedule(ctx context.Context, name string) (bool, error) {
	return schedules.Has(ctx, s.outbox, name)
}

// StartSchedule implements store.ScheduleOperator.
func (s *Store) StartSchedule(ctx context.Context, name string, record store.ApplyFunc) (taskID string, err error) {
	return schedules.Start(ctx, s.outbox, name, record)
}
