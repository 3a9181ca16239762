package operate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// pauseFlags are the arguments of pause and resume.
type pauseFlags struct {
	selection.Flags
	Destination string `arg:"" optional:"" help:"Name of the destination or worker."`
	AllWorkers  bool   `help:"Select all workers of the task table, instead of one name."`
	Schedule    string `placeholder:"NAME" help:"Name of a recurring task, instead of a destination."`
	Reason      string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

func (*pauseFlags) Scope() selection.Scope { return selection.Scope{} }

// Pause is the command pause.
type Pause struct{ pauseFlags }

func (*Pause) Help() string {
	return "Each relay or worker stops within two seconds, after its deliveries in progress. The command names those that do not confirm this within five seconds. " +
		"Events accumulate and use no attempts. The pause survives restarts. With a configuration file, a destination can be paused before its first start.\n\n" +
		"The name of a worker pauses only that worker. With --all-workers, every worker of the task table stops, including those that start later. " +
		"Each pause is resumed separately.\n\n" +
		"With --schedule, workers drop the occurrences of one recurring task until it is resumed. The command names the workers that do not obey this."
}

func (c *Pause) Run(t *selection.Table) (*output.Result, error) {
	if c.Schedule != "" {
		return c.changeSchedule(t, selection.Service.PauseSchedule, "outrider resume"+output.Option("schedule", output.Printable(c.Schedule)))
	}
	return c.change(t, selection.Service.PauseDestination)
}

// Resume is the command resume.
type Resume struct{ pauseFlags }

func (c *Resume) Run(t *selection.Table) (*output.Result, error) {
	if c.Schedule != "" {
		return c.changeSchedule(t, selection.Service.ResumeSchedule, "outrider status")
	}
	return c.change(t, selection.Service.ResumeDestination)
}

// change pauses or resumes the destination, the worker or all workers that the arguments select.
func (c *pauseFlags) change(t *selection.Table, method func(selection.Service, context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error)) (*output.Result, error) {
	request := ops.PauseRequest{Destination: c.Destination, Reason: c.Reason}
	switch {
	case c.AllWorkers && (c.Destination != "" || t.Copies):
		return nil, command.Usagef("--all-workers cannot be used with a name or --copies")
	case c.AllWorkers:
		request.Destination = ops.AllWorkers
		t.Tasks = true
	case c.Destination == "":
		return nil, command.Usagef(`expected "<destination>", --all-workers or --schedule NAME`)
	}
	return command.WithExitCode(selection.WithService(t, selection.CanPause, func(s selection.Service) (*output.Result, error) {
		r, err := method(s, t.Ctx, t.Actor(), request)
		if err != nil {
			return nil, err
		}
		return t.Result(r, func(w io.Writer) { writePauseResult(w, t.Choose("destination", "worker"), r) }, commandAfter(r)+t.Args()), nil
	}))
}

// commandAfter returns the command that ends a pause which is still in effect, or else the status command.
func commandAfter(r ops.PauseResult) string {
	name := r.Destination
	switch {
	case len(r.Remaining) > 0:
		name = r.Remaining[0]
	case !r.Paused:
		return "outrider status"
	}
	if name == ops.AllWorkers {
		return "outrider resume --all-workers"
	}
	return "outrider resume " + output.Quote(output.Printable(name))
}

// writePauseResult describes the outcome, the processes that have confirmed it, and the workers that it covers.
func writePauseResult(w io.Writer, kind string, r ops.PauseResult) {
	all := kind != "schedule" && r.Destination == ops.AllWorkers
	if all {
		fmt.Fprintln(w, "every worker", pauseOutcome(r))
	} else {
		fmt.Fprintln(w, kind, output.Printable(r.Destination), pauseOutcome(r))
	}
	for _, name := range r.Remaining {
		if name == ops.AllWorkers {
			name = "all workers"
		}
		fmt.Fprintln(w, "the pause of", output.Printable(name), "is still in effect")
	}
	if !r.Paused {
		return
	}
	if c := r.Confirmation; len(c.ConfirmedBy) > 0 {
		fmt.Fprintln(w, "confirmed by", output.ProcessNames(c.ConfirmedBy))
	} else if c.Confirmed && kind == "schedule" {
		fmt.Fprintln(w, "workers read the pause before each occurrence")
	} else if c.Confirmed {
		fmt.Fprintln(w, "no relay is running; a relay reads the pause before it sends")
	}
	switch covered := output.Printable(strings.Join(r.Scope.Workers, ", ")); {
	case len(r.Scope.Workers) == 0, slices.Equal(r.Scope.Workers, []string{r.Destination}):
	case all:
		fmt.Fprintln(w, "the pause covers:", covered)
	default:
		fmt.Fprintln(w, "this is the name of the queue, so the pause covers:", covered)
	}
	if others := r.Scope.Remainder(); others != "" {
		fmt.Fprintln(w, output.Printable(others))
	}
	for _, doubt := range r.Confirmation.Doubts() {
		fmt.Fprintln(w, "warning:", output.Line(doubt, 1000))
	}
}

func pauseOutcome(r ops.PauseResult) string {
	switch {
	case r.Paused && !r.Confirmation.Confirmed:
		return "is marked as paused, but the pause is not confirmed"
	case r.Paused && r.Changed:
		return "paused"
	case r.Paused:
		return "was already paused"
	case r.Changed:
		return "resumed"
	}
	return "was not paused"
}
