package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/store"
)

// pruneDelay is how long a worker runs before it deletes undeclared schedules. After an outage,
// the other workers have that long to declare theirs again.
const pruneDelay = 5 * time.Minute

// schedulePoll is how soon a busy worker notices a schedule that another process has written.
const schedulePoll = 3 * time.Second

// Schedule is the rule of a recurring task. Set either Cron or Every. The schedule is named after
// its task type, and needs the table outbox_tasks.
//
// Each occurrence is enqueued once, however many workers declare the schedule. The task has no
// payload, and its header store.HeaderScheduledAt holds the time of the occurrence. Occurrences that
// are missed while no worker runs, or while it is paused, result in one task. An occurrence is skipped
// while the previous task is pending or running, and dropped while an operator has paused the schedule.
// The ID of its task derives from the table, the schedule and the time, so a restore does not change it.
type Schedule struct {
	// Cron has five fields as in "0 3 * * *", six with the seconds first, or is a name such as @daily.
	// A time that daylight saving time skips occurs at the end of the gap, and a repeated one occurs
	// once. An expression that matches every hour follows elapsed time instead. The weekdays are
	// numbered from Monday as 1, and Sunday is 0 or 7. "-" turns the schedule off.
	Cron string

	// Zone is the IANA time zone of Cron, such as "Asia/Seoul". Default: UTC.
	Zone string

	// Every is an interval of whole seconds. Occurrences are its multiples since 1970-01-01 UTC.
	Every time.Duration
}

func (w *Worker) checkSchedules() error {
	for _, s := range w.scheduleParams().Declared {
		if !w.features.Native {
			return outrider.WithHint(errors.New("task: Config.Types: "+s.Name+": Config.Tasks cannot store a Schedule"),
				"use the table outbox_tasks instead of an adopted table")
		}
		if err := w.cfg.Tasks.ValidateSchedule(s); err != nil {
			return fmt.Errorf("task: Config.Types: %s: Schedule: %w", s.Name, err)
		}
	}
	return nil
}

func (w *Worker) scheduleParams() (p store.ScheduleParams) {
	for _, k := range w.kinds {
		if k.name != "" {
			p.Types = append(p.Types, k.name)
		}
		if s := k.Schedule; s != (Schedule{}) {
			p.Declared = append(p.Declared, store.Schedule{Name: k.name, Type: k.name, Cron: s.Cron, Zone: s.Zone, Every: s.Every})
		}
	}
	return p
}

// runSchedules enqueues recurring tasks until ctx ends.
func (w *Worker) runSchedules(ctx context.Context) {
	p, started, log := w.scheduleParams(), time.Now(), w.cfg.Logger
	silence := idle.From(ctx)
	if p.Logger = log; silence != nil {
		p.MaxWait = idle.MaxInterval
	}
	var last store.ScheduleResult
	var lastErr error
	for awaitSchedules(ctx, silence, last.Wait) {
		p.Paused, p.Prune = w.paused.Load(), time.Since(started) > pruneDelay
		running, cancel := context.WithTimeout(ctx, storeTimeout)
		result, err := w.cfg.Tasks.RunSchedules(running, p)
		cancel()
		if result.Enqueued > 0 {
			w.Wake()
		}
		for name, problem := range result.Problems {
			if problem != last.Problems[name] {
				log.Error("a recurring task is not enqueued", "schedule", name, "error", problem)
			}
		}
		switch {
		case ctx.Err() != nil:
		case err != nil && (lastErr == nil || outrider.Hint(err) != outrider.Hint(lastErr)):
			log.Error("cannot enqueue recurring tasks; retrying", "error", err, "hint", outrider.Hint(err))
		case err == nil && lastErr != nil:
			log.Info("recurring tasks resumed")
		}
		if last, lastErr = result, err; err != nil {
			last.Wait = cmp.Or(last.Wait, w.cfg.Poll)
		}
	}
}

// awaitSchedules waits for the next call of RunSchedules. A wait beyond MaxWait is a backoff of the store.
func awaitSchedules(ctx context.Context, silence *idle.Silence, wait time.Duration) bool {
	if silence == nil || wait > idle.MaxInterval {
		return pause(ctx, wait)
	}
	return silence.Sleep(ctx, schedulePoll, wait)
}
