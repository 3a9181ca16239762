package rowstore_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

var scheduleOperator = ops.Actor{Name: "ann"}

func (db *database) taskService(t *testing.T) *ops.Service {
	t.Helper()
	_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Ops})
	noError(t, err)
	s, err := ops.NewService(ops.ServiceConfig{Store: db.open(t, rowstore.OutboxTasks).(store.SQLStore), Tasks: true, DB: db.DB, Dialect: db.dialect})
	noError(t, err)
	return s
}

func recurringTask(t *testing.T, s *ops.Service, name string) ops.RecurringTask {
	t.Helper()
	status, err := s.Status(t.Context(), ops.StatusRequest{})
	noError(t, err)
	for _, r := range status.Destinations[0].Schedules {
		if r.Name == name {
			return r
		}
	}
	t.Fatalf("the status lacks the schedule %s: %+v", name, status)
	return ops.RecurringTask{}
}

func TestPausedSchedule(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q, s := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.taskService(t)
		name := strings.Repeat("é", 255)
		p, r := declare(store.Schedule{Name: name, Type: "a", Every: decade}, store.Schedule{Name: "b", Type: "b", Every: decade}), ops.ScheduleRequest{Schedule: name}
		if _, err := s.PauseSchedule(t.Context(), scheduleOperator, r); !errors.Is(err, ops.ErrNotFound) {
			t.Fatalf("got %v for an unknown schedule", err)
		}
		runSchedules(t, q, p, 0)
		for _, changed := range []bool{true, false} {
			if result, err := s.PauseSchedule(t.Context(), scheduleOperator, r); err != nil || result.Changed != changed || result.Confirmation.Confirmed {
				t.Fatalf("got %+v, %v", result, err)
			}
		}
		if list, err := s.PausedDestinations(t.Context()); err != nil || len(list) > 0 {
			t.Errorf("paused destinations: %v, %v", list, err)
		}

		db.exec(t, `delete from outbox_task_schedules where name <> 'b'`) // as after pruning
		if got := recurringTask(t, s, name); got.Pause == nil || got.Pause.By != "ann" {
			t.Errorf("without its row: %+v", got)
		}
		runSchedules(t, q, p, 0)
		db.makeDue(t, 1)
		status, err := db.open(t, rowstore.OutboxTasks).(store.Inspector).Status(t.Context())
		noError(t, err)
		if failing, err := s.FailingSchedules(t.Context(), status); err != nil || strings.Join(failing, ",") != "b" {
			t.Errorf("failing: %v, %v", failing, err)
		}
		runSchedules(t, q, p, 1)
		if got := recurringTask(t, s, name); got.Pause == nil || !got.NextAt.IsZero() || got.LastTask != "" {
			t.Errorf("during the pause: %+v", got)
		}

		_, err = s.ResumeSchedule(t.Context(), scheduleOperator, r)
		noError(t, err)
		runSchedules(t, q, p, 0) // the occurrence was dropped
		if got := recurringTask(t, s, name); got.Pause != nil || !got.NextAt.After(time.Now()) {
			t.Errorf("after the pause: %+v", got)
		}
		db.makeDue(t, 2)
		runSchedules(t, q, p, 1)
		if got := db.text(t, `select count(*) from outbox_audit where action in ('schedule.pause', 'schedule.resume')`); got != "2" {
			t.Errorf("%s audit entries", got)
		}
	})
}

func TestGoWorkerObeysPausedSchedule(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q, s, r := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.taskService(t), ops.ScheduleRequest{Schedule: "tasks"} // also the queue's name
		runSchedules(t, q, declare(store.Schedule{Name: "tasks", Type: "tasks", Every: decade}), 0)
		_, err := s.PauseSchedule(t.Context(), scheduleOperator, r)
		noError(t, err)
		started, err := s.StartSchedule(t.Context(), scheduleOperator, r)
		noError(t, err)
		db.makeDue(t, 1)
		worker, err := task.New(task.Config{Tasks: q, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
			Types: map[string]task.Type{"tasks": {Schedule: task.Schedule{Every: decade}, Do: func(context.Context, *store.Task) error { return nil }}}})
		noError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		stopped := make(chan struct{})
		go func() { defer close(stopped); worker.Run(ctx) }()
		defer func() { stop(); <-stopped }()
		testkit.Until(t, "the worker confirms the pause, runs the manual start and drops the occurrence", func() bool {
			got := recurringTask(t, s, "tasks")
			return got.Pause.Confirmation.Confirmed && got.LastTask == started.Task && !got.LastUnfinished && got.Skipped == 0 &&
				db.text(t, `select count(*) from outbox_task_schedules where next_at > last_at`) == "1"
		})
	})
}

func TestStartedAndSkippedSchedule(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q, s, r := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.taskService(t), ops.ScheduleRequest{Schedule: "a"}
		var log strings.Builder
		p := declare(store.Schedule{Name: "a", Type: "report", Every: decade, Payload: `[1]`})
		p.Logger = slog.New(slog.NewTextHandler(&log, nil))
		if _, err := s.StartSchedule(t.Context(), scheduleOperator, r); !errors.Is(err, ops.ErrNotFound) {
			t.Fatalf("got %v for an unknown schedule", err)
		}
		runSchedules(t, q, p, 0)
		next := recurringTask(t, s, "a").NextAt
		first, err := s.StartSchedule(t.Context(), scheduleOperator, r)
		noError(t, err)
		if got := take(t, q, "report"); got.ID != first.Task || string(got.Payload) != `[1]` || got.Headers[store.HeaderScheduledAt] == "" {
			t.Errorf("started %+v, claimed %+v", first, got.Record)
		}
		if _, err := s.StartSchedule(t.Context(), scheduleOperator, r); !errors.Is(err, ops.ErrConflict) || !strings.Contains(err.Error(), first.Task) {
			t.Errorf("got %v while the task runs", err)
		}
		if got := recurringTask(t, s, "a"); !got.LastUnfinished || !got.SkippingSince.IsZero() || !got.NextAt.Equal(next) {
			t.Errorf("after the start: %+v", got)
		}

		db.exec(t, `update outbox_task_schedules set last_at = 1`)
		since := db.makeDue(t, 1)
		runSchedules(t, q, p, 0)
		db.makeDue(t, 2)
		runSchedules(t, q, p, 0)
		if got := recurringTask(t, s, "a"); got.Skipped != 2 || !got.SkippingSince.Equal(since) || strings.Count(log.String(), "are skipped") != 1 {
			t.Errorf("after two skips: %+v\n%s", got, &log)
		}

		db.exec(t, `update outbox_tasks set status = 'FAILED'`)
		if got := recurringTask(t, s, "a"); got.Skipped != 2 || got.LastUnfinished || !got.SkippingSince.IsZero() {
			t.Errorf("after the task has failed: %+v", got)
		}
		if second, err := s.StartSchedule(t.Context(), scheduleOperator, r); err != nil || second.Task == first.Task {
			t.Errorf("the second start: %+v, %v", second, err)
		}
		if got := db.text(t, `select count(*) from outbox_audit where action = 'schedule.start'`); got != "2" {
			t.Errorf("%s audit entries", got)
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestScheduleSpellings(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q, status := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.scheduleStatus(t)
		db.exec(t, `insert into outbox_task_schedules (name, task_type, cron, zone, planned_rule, problem) values
			('off', 'a', '-', 'Asia/Seoul', null, null), ('step', 'a', '0 0 */24 29 2 *', null, null, null)`)
		var log strings.Builder
		run := func(cron string) {
			t.Helper()
			p := declare(store.Schedule{Name: "declared", Type: "a", Cron: cron, Zone: "UTC"})
			p.Logger = slog.New(slog.NewTextHandler(&log, nil))
			for range 2 {
				if problems := runSchedules(t, q, p, 0).Problems; len(problems) > 0 {
					t.Fatalf("problems: %v", problems)
				}
			}
		}
		run("0 0 */24 29 2 *")
		// The application's row keeps its spelling.
		rules := map[string]string{"off": "off", "step": "0 0 */24 29 2 * (UTC)", "declared": "0 0 0 29 2 * (UTC)"}
		for name, s := range status() {
			if off := name == "off"; s.Off != off || s.NextAt.IsZero() != off || s.Problem != "" || s.Rule != rules[name] {
				t.Errorf("got %+v", s)
			}
		}
		db.exec(t, `update outbox_task_schedules set next_at = 1 where name = 'declared'`)
		run("-") // it drops the due occurrence
		if s := status()["declared"]; !s.Off || !s.NextAt.IsZero() {
			t.Errorf("turned off: %+v", s)
		}
		run("0 0 9 ? 2 2")
		if s := status()["declared"]; s.Off || s.NextAt.Weekday() != time.Tuesday {
			t.Errorf("turned on: %+v", s)
		}
		for _, want := range []string{"-02-29 00:00:00 UTC\"", "recurring task is off", `2 (UTC)" next_runs="Tue `, "0 0 9 ? 2 MON"} {
			if strings.Count(log.String(), want) != 1 {
				t.Errorf("want %q once in:\n%s", want, &log)
			}
		}
	})
}
