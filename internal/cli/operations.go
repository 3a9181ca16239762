package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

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

func withOperations(t *selectedTable, f func(service) (*result, error)) (*result, error) {
	return withExitCode(withService(t, canRunOperations, f))
}

type opsListCmd struct {
	selection
	State string `placeholder:"STATE" help:"Only this state: awaiting_approval, canary, running, paused, done or canceled."`
	After string `placeholder:"CURSOR" help:"Continue after the previous page of operations."`
	Limit int    `default:"50" placeholder:"N" help:"Maximum number of operations, up to 1000. Default: 50."`
}

func (c *opsListCmd) Scope() scope { return scope{reads: c.After == ""} }

func (c *opsListCmd) Run(t *selectedTable) (*result, error) {
	return withOperations(t, func(s service) (*result, error) {
		page, err := s.ListOperations(t.ctx, ops.ListOperationsRequest{State: ops.OperationState(c.State), After: c.After, Limit: c.Limit})
		if err != nil {
			return nil, err
		}
		next := "outrider status"
		switch {
		case page.Next != "":
			next = "outrider ops list" + optionIfSet("state", c.State) + option("after", page.Next)
		case len(page.Operations) > 0:
			next = "outrider ops show " + page.Operations[0].ID
		}
		return t.result(page, func(w io.Writer) { writeOperations(w, page.Operations) }, t.textOnly(next+t.args())), nil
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

func (c *opsShowCmd) Scope() scope { return scope{operation: c.ID} }

func (c *opsShowCmd) Run(t *selectedTable) (*result, error) {
	return withOperations(t, func(s service) (*result, error) {
		switch {
		case c.Items != "":
			return c.items(t, s)
		case c.Payload:
			return c.payload(t, s)
		}
		op, err := s.GetOperation(t.ctx, ops.OperationRequest{ID: c.ID})
		if err != nil {
			return nil, err
		}
		return operationResult(t, op), nil
	})
}

func (c *opsShowCmd) items(t *selectedTable, s service) (*result, error) {
	r := ops.ItemsRequest{ID: c.ID, After: c.After, Limit: c.Limit}
	if !strings.EqualFold(c.Items, "all") {
		r.State = ops.ItemState(c.Items)
	}
	page, err := s.OperationItems(t.ctx, r)
	if err != nil {
		return nil, err
	}
	next := "outrider ops show " + quote(c.ID)
	if page.Next != "" {
		next += option("items", c.Items) + option("after", page.Next)
	}
	return t.result(page, func(w io.Writer) { writeOperationItems(w, page.Items) }, t.textOnly(next+t.args())), nil
}

func (c *opsShowCmd) payload(t *selectedTable, s service) (*result, error) {
	edit, err := s.OperationPayload(t.ctx, ops.OperationRequest{ID: c.ID})
	if err != nil {
		return nil, err
	}
	return t.result(edit, func(w io.Writer) { fmt.Fprintln(w, printable(string(edit.Payload))) }, ""), nil
}

// operationChange names the operation whose state a command changes.
type operationChange struct {
	selection
	ID string `arg:"" help:"Operation ID."`
	auditReason
}

func (c *operationChange) Scope() scope { return scope{operation: c.ID} }

func (c *operationChange) request() ops.OperationRequest {
	return ops.OperationRequest{ID: c.ID, Reason: c.Reason}
}

func (c *operationChange) stop(t *selectedTable, change func(service, context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error)) (*result, error) {
	return withOperations(t, func(s service) (*result, error) {
		op, err := change(s, t.ctx, t.actor(), c.request())
		if err != nil {
			return nil, err
		}
		return operationResult(t, op), nil
	})
}

type opsPauseCmd struct{ operationChange }

func (c *opsPauseCmd) Run(t *selectedTable) (*result, error) {
	return c.stop(t, service.PauseOperation)
}

type opsCancelCmd struct{ operationChange }

func (c *opsCancelCmd) Run(t *selectedTable) (*result, error) {
	return c.stop(t, service.CancelOperation)
}

type opsApproveCmd struct {
	operationChange
	detachFlag
}

func (*opsApproveCmd) Help() string {
	return "The approver must differ from the requester. With a database connection, your name is OUTRIDER_ACTOR " +
		"or your operating system user name, and is not authenticated."
}

func (c *opsApproveCmd) Run(t *selectedTable) (*result, error) {
	return withOperations(t, func(s service) (*result, error) {
		op, err := s.ApproveOperation(t.ctx, t.actor(), c.request())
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

func (c *opsResumeCmd) Run(t *selectedTable) (*result, error) {
	return withOperations(t, func(s service) (*result, error) {
		r := c.request()
		op, err := s.GetOperation(t.ctx, r)
		if err != nil {
			return nil, err
		}
		if op.State != ops.OperationDone { // a daemon can have completed it after a crash
			r.Rate = float64(c.Rate)
			if op, err = s.ResumeOperation(t.ctx, t.actor(), r); err != nil {
				return nil, err
			}
		}
		return c.await(t, s, op)
	})
}
