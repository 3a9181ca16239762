package operate

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// Ops is the command ops.
type Ops struct {
	List    opsListCmd    `cmd:"" help:"List operations, newest first."`
	Show    opsShowCmd    `cmd:"" help:"Show an operation's selection and progress."`
	Approve opsApproveCmd `cmd:"" help:"Approve another user's operation, and wait for its result."`
	Pause   opsPauseCmd   `cmd:"" help:"Stop releasing events until the operation is resumed."`
	Resume  opsResumeCmd  `cmd:"" help:"Continue a paused or interrupted operation, and wait for its result."`
	Cancel  opsCancelCmd  `cmd:"" help:"End an operation. Its queued events remain unchanged."`
}

func withOperations(t *selection.Table, f func(selection.Service) (*output.Result, error)) (*output.Result, error) {
	return command.WithExitCode(selection.WithService(t, selection.CanRunOperations, f))
}

type opsListCmd struct {
	selection.Flags
	State string `placeholder:"STATE" help:"Only this state: awaiting_approval, canary, running, paused, done or canceled."`
	After string `placeholder:"CURSOR" help:"Continue after the previous page of operations."`
	Limit int    `default:"50" placeholder:"N" help:"Maximum number of operations, up to 1000. Default: 50."`
}

func (c *opsListCmd) Scope() selection.Scope { return selection.Scope{Reads: c.After == ""} }

func (c *opsListCmd) Run(t *selection.Table) (*output.Result, error) {
	return withOperations(t, func(s selection.Service) (*output.Result, error) {
		page, err := s.ListOperations(t.Ctx, ops.ListOperationsRequest{State: ops.OperationState(c.State), After: c.After, Limit: c.Limit})
		if err != nil {
			return nil, err
		}
		next := "outrider status"
		switch {
		case page.Next != "":
			next = "outrider ops list" + output.OptionIfSet("state", c.State) + output.Option("after", page.Next)
		case len(page.Operations) > 0:
			next = "outrider ops show " + page.Operations[0].ID
		}
		return t.Result(page, func(w io.Writer) { writeOperations(w, page.Operations) }, t.TextOnly(next+t.Args())), nil
	})
}

type opsShowCmd struct {
	selection.Flags
	ID      string `arg:"" help:"Operation ID, or the token of a preview."`
	Items   string `xor:"view" placeholder:"RESULT" help:"List its events instead: all, queued, released, succeeded, failed or skipped."`
	After   string `placeholder:"CURSOR" help:"With --items: continue after the previous page."`
	Limit   int    `default:"50" placeholder:"N" help:"With --items: maximum number of events, up to 1000. Default: 50."`
	Payload bool   `xor:"view" help:"Print the new payload of an edit instead."`
}

func (c *opsShowCmd) Scope() selection.Scope { return selection.Scope{Operation: c.ID} }

func (c *opsShowCmd) Run(t *selection.Table) (*output.Result, error) {
	return withOperations(t, func(s selection.Service) (*output.Result, error) {
		switch {
		case c.Items != "":
			return c.items(t, s)
		case c.Payload:
			return c.payload(t, s)
		}
		op, err := s.GetOperation(t.Ctx, ops.OperationRequest{ID: c.ID})
		if err != nil {
			return nil, err
		}
		return operationResult(t, op), nil
	})
}

func (c *opsShowCmd) items(t *selection.Table, s selection.Service) (*output.Result, error) {
	r := ops.ItemsRequest{ID: c.ID, After: c.After, Limit: c.Limit}
	if !strings.EqualFold(c.Items, "all") {
		r.State = ops.ItemState(c.Items)
	}
	page, err := s.OperationItems(t.Ctx, r)
	if err != nil {
		return nil, err
	}
	next := "outrider ops show " + output.Quote(c.ID)
	if page.Next != "" {
		next += output.Option("items", c.Items) + output.Option("after", page.Next)
	}
	return t.Result(page, func(w io.Writer) { writeOperationItems(w, page.Items) }, t.TextOnly(next+t.Args())), nil
}

func (c *opsShowCmd) payload(t *selection.Table, s selection.Service) (*output.Result, error) {
	edit, err := s.OperationPayload(t.Ctx, ops.OperationRequest{ID: c.ID})
	if err != nil {
		return nil, err
	}
	return t.Result(edit, func(w io.Writer) { fmt.Fprintln(w, output.Printable(string(edit.Payload))) }, ""), nil
}

// operationChange names the operation whose state a command changes.
type operationChange struct {
	selection.Flags
	ID string `arg:"" help:"Operation ID."`
	command.AuditReason
}

func (c *operationChange) Scope() selection.Scope { return selection.Scope{Operation: c.ID} }

func (c *operationChange) request() ops.OperationRequest {
	return ops.OperationRequest{ID: c.ID, Reason: c.Reason}
}

func (c *operationChange) stop(t *selection.Table, change func(selection.Service, context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error)) (*output.Result, error) {
	return withOperations(t, func(s selection.Service) (*output.Result, error) {
		op, err := change(s, t.Ctx, t.Actor(), c.request())
		if err != nil {
			return nil, err
		}
		return operationResult(t, op), nil
	})
}

type opsPauseCmd struct{ operationChange }

func (c *opsPauseCmd) Run(t *selection.Table) (*output.Result, error) {
	return c.stop(t, selection.Service.PauseOperation)
}

type opsCancelCmd struct{ operationChange }

func (c *opsCancelCmd) Run(t *selection.Table) (*output.Result, error) {
	return c.stop(t, selection.Service.CancelOperation)
}

type opsApproveCmd struct {
	operationChange
	detachFlag
}

func (*opsApproveCmd) Help() string {
	return "The approver must differ from the requester. With a database connection, your name is OUTRIDER_ACTOR " +
		"or your operating system user name, and is not authenticated."
}

func (c *opsApproveCmd) Run(t *selection.Table) (*output.Result, error) {
	return withOperations(t, func(s selection.Service) (*output.Result, error) {
		op, err := s.ApproveOperation(t.Ctx, t.Actor(), c.request())
		if err != nil {
			return nil, err
		}
		return c.await(t, s, op)
	})
}

type opsResumeCmd struct {
	operationChange
	Rate eventRate `placeholder:"N/s" help:"New rate for a paused operation."`
	detachFlag
}

func (c *opsResumeCmd) Run(t *selection.Table) (*output.Result, error) {
	return withOperations(t, func(s selection.Service) (*output.Result, error) {
		r := c.request()
		op, err := s.GetOperation(t.Ctx, r)
		if err != nil {
			return nil, err
		}
		if op.State != ops.OperationDone { // a daemon can have completed it after a crash
			r.Rate = float64(c.Rate)
			if op, err = s.ResumeOperation(t.Ctx, t.Actor(), r); err != nil {
				return nil, err
			}
		}
		return c.await(t, s, op)
	})
}
