package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
)

type opsCmd struct {
	List    opsListCmd    `cmd:"" help:"List operations, newest first."`
	Show    opsShowCmd    `cmd:"" help:"Show an operation's selection and progress."`
	Approve opsApproveCmd `cmd:"" help:"Approve another user's operation, and wait for its result."`
	Pause   opsPauseCmd   `cmd:"" help:"Stop releasing events until the operation is resumed."`
	Resume  opsResumeCmd  `cmd:"" help:"Continue a paused or interrupted operation, and wait for its result."`
	Cancel  opsCancelCmd  `cmd:"" help:"End an operation. Its queued events remain unchanged."`
}

func withOperations(a *app, s *selection, f func(service) error) error {
	return exitFor(withService(a, s, capability{drivers.ToOperate, errors.New("this source does not support bulk operations")}, f))
}

type opsListCmd struct {
	selection
	State string `placeholder:"STATE" help:"Only this state: awaiting_approval, canary, running, paused, done or canceled."`
	After string `placeholder:"CURSOR" help:"Continue after the previous page of operations."`
	Limit int    `default:"50" placeholder:"N" help:"Maximum number of operations, up to 1000. Default: 50."`
}

func (c *opsListCmd) Run(a *app) error {
	return withOperations(a, &c.selection, func(s service) error {
		page, err := s.ListOperations(a.ctx, ops.ListOperationsRequest{State: ops.OperationState(c.State), After: c.After, Limit: c.Limit})
		if err != nil {
			return err
		}
		next := "outrider status"
		switch {
		case page.Next != "":
			next = "outrider ops list" + optionIfSet("state", c.State) + option("after", page.Next)
		case len(page.Operations) > 0:
			next = "outrider ops show " + page.Operations[0].ID
		}
		return a.print(page, func(w io.Writer) { writeOperations(w, page.Operations) }, a.textOnly(next+c.flags()))
	})
}

type opsShowCmd struct {
	selection
	ID      string `arg:"" help:"Operation ID, or the token of a preview."`
	Items   string `xor:"view" placeholder:"RESULT" help:"List its events instead: all, queued, released, succeeded, failed or skipped."`
	After   string `placeholder:"CURSOR" help:"With --items: continue after the previous page."`
	Limit   int    `default:"50" placeholder:"N" help:"With --items: maximum number of events, up to 1000. Default: 50."`
	Payload bool   `xor:"view" help:"Print the new payload of an edit instead."`
}

func (c *opsShowCmd) Run(a *app) error {
	return withOperations(a, &c.selection, func(s service) error {
		switch {
		case c.Items != "":
			return c.items(a, s)
		case c.Payload:
			return c.payload(a, s)
		}
		op, err := s.GetOperation(a.ctx, ops.OperationRequest{ID: c.ID})
		if err != nil {
			return err
		}
		return printOperation(a, &c.selection, op)
	})
}

func (c *opsShowCmd) items(a *app, s service) error {
	r := ops.ItemsRequest{ID: c.ID, After: c.After, Limit: c.Limit}
	if !strings.EqualFold(c.Items, "all") {
		r.State = ops.ItemState(c.Items)
	}
	page, err := s.OperationItems(a.ctx, r)
	if err != nil {
		return err
	}
	next := "outrider ops show " + quote(c.ID)
	if page.Next != "" {
		next += option("items", c.Items) + option("after", page.Next)
	}
	return a.print(page, func(w io.Writer) { writeOperationItems(w, page.Items) }, a.textOnly(next+c.flags()))
}

func (c *opsShowCmd) payload(a *app, s service) error {
	edit, err := s.OperationPayload(a.ctx, ops.OperationRequest{ID: c.ID})
	if err != nil {
		return err
	}
	return a.print(edit, func(w io.Writer) { fmt.Fprintln(w, printable(string(edit.Payload))) }, "")
}

// operationChange names the operation whose state a command changes.
type operationChange struct {
	selection
	ID string `arg:"" help:"Operation ID."`
	auditReason
}

func (c *operationChange) request() ops.OperationRequest {
	return ops.OperationRequest{ID: c.ID, Reason: c.Reason}
}

func (c *operationChange) stop(a *app, change func(service, context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error)) error {
	return withOperations(a, &c.selection, func(s service) error {
		op, err := change(s, a.ctx, a.actor(), c.request())
		if err != nil {
			return err
		}
		return printOperation(a, &c.selection, op)
	})
}

type opsPauseCmd struct{ operationChange }

func (c *opsPauseCmd) Run(a *app) error { return c.stop(a, service.PauseOperation) }

type opsCancelCmd struct{ operationChange }

func (c *opsCancelCmd) Run(a *app) error { return c.stop(a, service.CancelOperation) }

type opsApproveCmd struct {
	operationChange
	detachFlag
}

func (*opsApproveCmd) Help() string {
	return "The approver must differ from the requester. With a database connection, your name is OUTRIDER_ACTOR " +
		"or your operating system user name, and is not authenticated."
}

func (c *opsApproveCmd) Run(a *app) error {
	return withOperations(a, &c.selection, func(s service) error {
		op, err := s.ApproveOperation(a.ctx, a.actor(), c.request())
		if err != nil {
			return err
		}
		return c.await(a, &c.selection, s, op)
	})
}

type opsResumeCmd struct {
	operationChange
	Rate eventRate `placeholder:"N/s" help:"New rate for a paused operation."`
	detachFlag
}

func (c *opsResumeCmd) Run(a *app) error {
	return withOperations(a, &c.selection, func(s service) error {
		r := c.request()
		op, err := s.GetOperation(a.ctx, r)
		if err != nil {
			return err
		}
		if op.State != ops.OperationDone { // a daemon can have completed it after a crash
			r.Rate = float64(c.Rate)
			if op, err = s.ResumeOperation(a.ctx, a.actor(), r); err != nil {
				return err
			}
		}
		return c.await(a, &c.selection, s, op)
	})
}
