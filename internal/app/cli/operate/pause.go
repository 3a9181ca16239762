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
	Schedule    string `placeholder:"NAME" help:"Name of a recurring task, instead of a destination."`
	Reason      string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

func (*pauseFlags) Scope() selection.Scope { return selection.Scope{} }

// Pause is the command pause.
type Pause struct{ pauseFlags }

func (*Pause) Help() string {
	return "Each relay or worker stops within two seconds, after its deliveries in progress. The command names those that do not confirm this within five seconds. " +
		"Events accumulate and use no attempts. The pause survives restarts. With a configuration file, a destination can be paused before its first start.\n\n" +
		"With --schedule, workers drop the occurrences of one recurring task until it is resumed. The command names the workers that do not obey this."
}

func (c *Pause) Run(t *selection.Table) (*output.Result, error) {
	if c.Schedule != "" {
		return c.changeSchedule(t, selection.Service.PauseSchedule, "outrider resume"+output.Option("schedule", output.Printable(c.Schedule)))
	}
	return c.change(t, selection.Service.PauseDestination, "outrider resume "+output.Quote(output.Printable(c.Destination)))
}

// Resume is the command resume.
type Resume struct{ pauseFlags }

func (c *Resume) Run(t *selection.Table) (*output.Result, error) {
	if c.Schedule != "" {
		return c.changeSchedule(t, selection.Service.ResumeSchedule, "outrider status")
	}
	return c.change(t, selection.Service.ResumeDestination, "outrider status")
}

func (c *pauseFlags) change(t *selection.Table, method func(selection.Service, context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error), next string) (*output.Result, error) {
	if c.Destination == "" {
		return nil, command.Usagef(`expected "<destination>", or --schedule NAME`)
	}
	return command.WithExitCode(selection.WithService(t, selection.CanPause, func(s selection.Service) (*output.Result, error) {
		r, err := method(s, t.Ctx, t.Actor(), ops.PauseRequest{Destination: c.Destination, Reason: c.Reason})
		if err != nil {
			return nil, err
		}
		return t.Result(r, func(w io.Writer) { writePauseResult(w, t.Choose("destination", "worker"), r) }, next+t.Args()), nil
	}))
}

func writePauseResult(w io.Writer, kind string, r ops.PauseResult) {
	fmt.Fprintln(w, kind, output.Printable(r.Destination), pauseOutcome(r))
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
	if workers := r.Scope.Workers; len(workers) > 0 && !slices.Equal(workers, []string{r.Destination}) {
		fmt.Fprintln(w, "this is the name of the queue, so the pause covers:", output.Printable(strings.Join(workers, ", ")))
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
