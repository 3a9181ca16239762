package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// markPausedSchedules sets RecurringTask.Pause, and adds the paused schedules that the status lacks.
func (p *Pauses) markPausedSchedules(ctx context.Context, s *SourceStatus) error {
	if !p.hasSchedules() || len(s.Destinations) == 0 {
		return nil
	}
	list, err := p.schedulePauses(ctx)
	if len(list) == 0 {
		return err
	}
	d, confirmation := &s.Destinations[0], p.scheduleConfirmation(ctx) // a task table has one destination
	for _, pause := range list {
		i := slices.IndexFunc(d.Schedules, func(r RecurringTask) bool { return r.Name == pause.Destination })
		if i < 0 {
			i, d.Schedules = len(d.Schedules), append(d.Schedules, RecurringTask{ScheduleStatus: store.ScheduleStatus{Name: pause.Destination}})
		}
		r := &d.Schedules[i]
		r.Pause = &SchedulePause{By: pause.By, Reason: pause.Reason, At: pause.At, Confirmation: confirmation}
		if r.NextAt, r.Overdue = (time.Time{}), false; r.Undeclared {
			r.Problem = "" // no occurrence is missed
		}
	}
	return nil
}

// FailingSchedules returns the names of the schedules of a status that have a problem or are overdue,
// and are not paused. It runs a query only if there are candidates.
func (p *Pauses) FailingSchedules(ctx context.Context, status store.Status) (names []string, _ error) {
	for _, d := range status.Destinations {
		for _, s := range d.Schedules {
			if s.Problem != "" || newRecurringTask(s).Overdue {
				names = append(names, s.Name)
			}
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	paused, err := p.schedulePauses(ctx)
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(paused, func(p pauses.Pause) bool { return p.Destination == name })
	}), err
}

// scheduleStateReasons reports the schedules that are paused or undeclared, or that skip their occurrences.
func scheduleStateReasons(d DestinationStatus) (reasons []Finding) {
	var unconfirmed []UnconfirmedProcess // the same for all pauses
	for _, r := range d.Schedules {
		switch p := r.Pause; {
		case p != nil:
			f := Finding{Code: "schedule-paused", Type: r.Type, Since: p.At, Message: fmt.Sprintf("recurring task %s was paused by %s %s (%s)",
				r.Name, p.By, words.Relative(p.At), cmp.Or(p.Reason, "no reason was given"))}
			if p.Confirmation.Unknown != "" {
				f.Message += "; " + p.Confirmation.Unknown
			}
			reasons, unconfirmed = append(reasons, f.remedy("when that reason no longer applies, resume it", "outrider resume"+commandOption("schedule", r.Name))), p.Confirmation.Unconfirmed
		case r.Undeclared && !r.Off && r.Problem == "":
			const fix = `declare it again, or start its worker; if it is obsolete, declare it with the cron expression "-", or wait a week for its deletion`
			reasons = append(reasons, Finding{Code: "schedule-undeclared", Type: r.Type, Fix: fix, Remedy: fix,
				Message: fmt.Sprintf("recurring task %s does not run, because no running worker declares it", r.Name)})
		case !r.SkippingSince.IsZero():
			f := Finding{Code: "schedule-skipping", Type: r.Type, Since: r.SkippingSince, Message: fmt.Sprintf(
				"recurring task %s has skipped its occurrences for %s, because task %s is unfinished", r.Name, words.Age(time.Since(r.SkippingSince)), r.LastTask)}
			reasons = append(reasons, f.remedy("wait for that task, retry it or cancel it; to see its state", rowCommand("show", r.LastTask)))
		}
	}
	for _, u := range unconfirmed {
		reasons = append(reasons, Finding{Code: "pause-unconfirmed", Relay: u.Name, Fix: u.Fix,
			Message: fmt.Sprintf("worker %s may still enqueue paused recurring tasks: %s", u.Name, u.Reason)})
	}
	return reasons
}
