package operate

import (
	"context"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

func (c *pauseFlags) changeSchedule(t *selection.Table, method func(selection.Service, context.Context, ops.Actor, ops.ScheduleRequest) (ops.SchedulePauseResult, error), next string) (*output.Result, error) {
	if c.Destination != "" || c.AllWorkers || t.Copies {
		return nil, command.Usagef("--schedule cannot be used with a destination, --all-workers or --copies")
	}
	t.Tasks = true
	return command.WithExitCode(selection.WithService(t, selection.CanPause, func(s selection.Service) (*output.Result, error) {
		r, err := method(s, t.Ctx, t.Actor(), ops.ScheduleRequest{Schedule: c.Schedule, Reason: c.Reason})
		if err != nil {
			return nil, err
		}
		return t.Result(r, func(w io.Writer) {
			writePauseResult(w, "schedule", ops.PauseResult{Destination: r.Schedule, Paused: r.Paused, Changed: r.Changed, Confirmation: r.Confirmation})
		}, next+t.Args()), nil
	}))
}

func (c *Retry) startSchedule(t *selection.Table) (*output.Result, error) {
	if c.All || c.Waiting || t.Copies || c.ID+c.Key+c.Destination+c.Class+c.Previewed != "" {
		return nil, command.Usagef("--schedule cannot be used with an ID, or with a flag that selects events")
	}
	t.Tasks = true
	return command.WithExitCode(selection.WithService(t, selection.CanOperate, func(s selection.Service) (*output.Result, error) {
		r, err := s.StartSchedule(t.Ctx, t.Actor(), ops.ScheduleRequest{Schedule: c.Schedule, Reason: c.Reason})
		if err != nil {
			return nil, err
		}
		return t.Result(r, func(w io.Writer) {
			fmt.Fprintf(w, "schedule %s: task %s is enqueued; the next available worker will run it\n", output.Printable(r.Schedule), output.Printable(r.Task))
		}, t.RowCommand("show", r.Task)), nil
	}))
}
