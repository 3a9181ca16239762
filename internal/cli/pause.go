package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/daemon"
	"github.com/outrider-dev/outrider/ops"
)

type pauseService interface {
	PauseDestination(context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error)
	ResumeDestination(context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error)
}

var canPause = capability{daemon.ToPause, errors.New("this source does not support pausing")}

// pauseFlags are the arguments of pause and resume.
type pauseFlags struct {
	selection
	Destination string `arg:"" help:"Name of the destination or worker."`
	Reason      string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

type pauseCmd struct{ pauseFlags }

func (*pauseCmd) Help() string {
	return "Each relay stops within about a second, after its deliveries in progress. Events accumulate and use no attempts. The pause survives restarts."
}

func (c *pauseCmd) Run(a *app) error {
	return c.change(a, pauseService.PauseDestination, "outrider resume "+quote(printable(c.Destination)))
}

type resumeCmd struct{ pauseFlags }

func (c *resumeCmd) Run(a *app) error {
	return c.change(a, pauseService.ResumeDestination, "outrider status")
}

func (c *pauseFlags) change(a *app, method func(pauseService, context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error), next string) error {
	kind := c.selectWorker(a)
	return exitFor(withService(a, &c.selection, canPause, func(s pauseService) error {
		r, err := method(s, a.ctx, a.actor(), ops.PauseRequest{Destination: c.Destination, Reason: c.Reason})
		if err != nil {
			return err
		}
		return a.print(r, func(w io.Writer) { fmt.Fprintln(w, kind, printable(r.Destination), pauseOutcome(r)) }, next+c.flags())
	}))
}

// selectWorker selects the task table if the name is that of a configured worker. It returns
// what the name refers to.
func (c *pauseFlags) selectWorker(a *app) (kind string) {
	if src, err := c.one(a); err == nil { // withService reports the error, or uses the server
		for _, w := range a.config.WorkersOf(src.Name) {
			if w.Name == c.Destination {
				c.Tasks = !src.TasksOnly()
				return "worker"
			}
		}
	}
	return "destination"
}

func pauseOutcome(r ops.PauseResult) string {
	switch {
	case r.Paused && r.Changed:
		return "paused"
	case r.Paused:
		return "was already paused"
	case r.Changed:
		return "resumed"
	}
	return "was not paused"
}
