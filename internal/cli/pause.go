package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/ops"
)

// pauseFlags are the arguments of pause and resume.
type pauseFlags struct {
	selection
	Destination string `arg:"" optional:"" help:"Name of the destination or worker."`
	Schedule    string `placeholder:"NAME" help:"Name of a recurring task, instead of a destination."`
	Reason      string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

func (*pauseFlags) Scope() scope { return scope{} }

type pauseCmd struct{ pauseFlags }

func (*pauseCmd) Help() string {
	return "Each relay or worker stops within about a second, after its deliveries in progress. The command names those that do not confirm this within five seconds. " +
		"Events accumulate and use no attempts. The pause survives restarts. With a configuration file, a destination can be paused before its first start.\n\n" +
		"With --schedule, workers drop the occurrences of one recurring task until it is resumed. The command names the workers that do not obey this."
}

func (c *pauseCmd) Run(t *selectedTable) (*result, error) {
	if c.Schedule != "" {
		return c.changeSchedule(t, service.PauseSchedule, "outrider resume"+option("schedule", printable(c.Schedule)))
	}
	return c.change(t, service.PauseDestination, "outrider resume "+quote(printable(c.Destination)))
}

type resumeCmd struct{ pauseFlags }

func (c *resumeCmd) Run(t *selectedTable) (*result, error) {
	if c.Schedule != "" {
		return c.changeSchedule(t, service.ResumeSchedule, "outrider status")
	}
	return c.change(t, service.ResumeDestination, "outrider status")
}

func (c *pauseFlags) change(t *selectedTable, method func(service, context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error), next string) (*result, error) {
	if c.Destination == "" {
		return nil, usagef(`expected "<destination>", or --schedule NAME`)
	}
	return withExitCode(withService(t, canPause, func(s service) (*result, error) {
		r, err := method(s, t.ctx, t.actor(), ops.PauseRequest{Destination: c.Destination, Reason: c.Reason})
		if err != nil {
			return nil, err
		}
		return t.result(r, func(w io.Writer) { writePauseResult(w, t.choose("destination", "worker"), r) }, next+t.args()), nil
	}))
}

func writePauseResult(w io.Writer, kind string, r ops.PauseResult) {
	fmt.Fprintln(w, kind, printable(r.Destination), pauseOutcome(r))
	if !r.Paused {
		return
	}
	if c := r.Confirmation; c != nil && len(c.ConfirmedBy) > 0 {
		fmt.Fprintln(w, "confirmed by", processNames(c.ConfirmedBy))
	} else if c != nil && c.Confirmed && kind == "schedule" {
		fmt.Fprintln(w, "workers read the pause before each occurrence")
	} else if c != nil && c.Confirmed {
		fmt.Fprintln(w, "no relay is running; a relay reads the pause before it sends")
	}
	for _, doubt := range r.Confirmation.Doubts() {
		fmt.Fprintln(w, "warning:", line(doubt, 1000))
	}
}

func pauseOutcome(r ops.PauseResult) string {
	switch {
	case r.Paused && (r.Confirmation == nil || !r.Confirmation.Confirmed):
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
