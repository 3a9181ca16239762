package store

import (
	"context"
	"errors"
	"log/slog"
	"time"
)

// HeaderScheduledAt is the header of a recurring task that holds the time of its occurrence, in
// RFC 3339 format and UTC. After missed occurrences, it is the first of them.
const HeaderScheduledAt = "scheduled-at"

// Schedule declares a recurring task.
type Schedule struct {
	// Name identifies the schedule among those of the table.
	Name string
	Type string
	// Cron, Zone and Every are the rule; see task.Schedule.
	Cron, Zone string
	Every      time.Duration
	// Payload is JSON, or empty.
	Payload string
}

// ScheduleParams describes the worker that calls RunSchedules.
type ScheduleParams struct {
	// Declared are the worker's own schedules, with distinct names.
	Declared []Schedule
	// Types are the task types that the worker runs; empty means all. The worker also enqueues the
	// schedules of these types that the application has inserted.
	Types []string
	// Paused keeps the declarations current, but enqueues nothing.
	Paused bool
	// Prune ends the schedules of Types that no worker has declared for ten minutes, and deletes all
	// that none has declared for a week. Set it only if Declared is complete.
	Prune bool
	// MaxWait limits ScheduleResult.Wait, and thus how long a new schedule can go unnoticed. Default: 3 s.
	MaxWait time.Duration
	// Logger receives the next runs of each new declaration, skipped occurrences, and the schedules that
	// Prune ends or deletes. Default: that of the store.
	Logger *slog.Logger
}

// ScheduleResult is the result of RunSchedules.
type ScheduleResult struct {
	// Enqueued is the number of new tasks.
	Enqueued int
	// Wait is the time until the next call.
	Wait time.Duration
	// Problems has, by name, the problems of the declared schedules and those that the call found in others.
	Problems map[string]string
}

// Errors of a ScheduleOperator.
var (
	ErrUnknownSchedule = errors.New("the schedule does not exist")
	ErrScheduleBusy    = errors.New("the schedule's last task is unfinished")
)

// ScheduleOperator is a Store whose schedules an operator can start.
type ScheduleOperator interface {
	// StoresSchedules reports whether the table can have schedules. An adopted table cannot.
	StoresSchedules() bool

	// HasSchedule reports whether a schedule is stored.
	HasSchedule(ctx context.Context, name string) (bool, error)

	// StartSchedule enqueues a task with a random ID, also if the schedule is paused or off, and makes
	// it the schedule's last task. It calls record with that ID in the same transaction. With
	// ErrScheduleBusy, it returns the ID of the task that is pending or running.
	StartSchedule(ctx context.Context, name string, record ApplyFunc) (taskID string, err error)
}
