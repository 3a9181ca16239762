package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
)

func (c *pauseFlags) changeSchedule(t *selectedTable, method func(service, context.Context, ops.Actor, ops.ScheduleRequest) (ops.SchedulePauseResult, error), next string) (*result, error) {
	if c.Destination != "" || t.Copies {
		return nil, usagef("--schedule cannot be used with a destination or --copies")
	}
	t.Tasks = true
	return withExitCode(withService(t, canPause, func(s service) (*result, error) {
		r, err := method(s, t.ctx, t.actor(), ops.ScheduleRequest{Schedule: c.Schedule, Reason: c.Reason})
		if err != nil {
			return nil, err
		}
		return t.result(r, func(w io.Writer) {
			writePauseResult(w, "schedule", ops.PauseResult{Destination: r.Schedule, Paused: r.Paused, Changed: r.Changed, Confirmation: r.Confirmation})
		}, next+t.args()), nil
	}))
}

func (c *retryCmd) startSchedule(t *selectedTable) (*result, error) {
	if c.All || c.Waiting || t.Copies || c.ID+c.Key+c.Destination+c.Class+c.Previewed != "" {
		return nil, usagef("--schedule cannot be used with an ID, or with a flag that selects events")
	}
	t.Tasks = true
	return withExitCode(withService(t, canOperate, func(s service) (*result, error) {
		r, err := s.StartSchedule(t.ctx, t.actor(), ops.ScheduleRequest{Schedule: c.Schedule, Reason: c.Reason})
		if err != nil {
			return nil, err
		}
		return t.result(r, func(w io.Writer) {
			fmt.Fprintf(w, "schedule %s: task %s is enqueued; the next available worker will run it\n", printable(r.Schedule), printable(r.Task))
		}, t.rowCommand("show", r.Task)), nil
	}))
}

// nextRun is the column NEXT RUN of status.
func nextRun(r ops.RecurringTask) string {
	switch {
	case r.Pause != nil && !r.Pause.Confirmation.Confirmed:
		return "paused, but the pause is not confirmed"
	case r.Pause != nil:
		return "none; paused"
	case r.Off:
		return "none; off"
	case r.Undeclared:
		return "none; no running worker declares it"
	case r.Overdue:
		return stamp(r.NextAt) + " (overdue)"
	case r.LastUnfinished && !r.NextAt.IsZero():
		return stamp(r.NextAt) + " (skipped unless the last task has finished)"
	}
	return stamp(r.NextAt)
}

// scheduleView is a schedule in the output of config validate.
type scheduleView struct {
	Name     string   `json:"name"`
	Rule     string   `json:"rule"`
	NextRuns []string `json:"next_runs,omitempty"`
}

func viewSchedules(w config.Worker) (views []scheduleView) {
	for _, s := range w.Schedules {
		views = append(views, scheduleView{s.Declaration().Name, s.Rule().String(), s.Rule().NextRuns(time.Now())})
	}
	return views
}

func writeNextRuns(w io.Writer, schedules []scheduleView) {
	for _, s := range schedules {
		fmt.Fprintf(w, "  schedule %s: %s\n", s.Name, s.Rule)
		if len(s.NextRuns) > 0 {
			fmt.Fprintf(w, "    next runs: %s\n", strings.Join(s.NextRuns, ", "))
		}
	}
}
