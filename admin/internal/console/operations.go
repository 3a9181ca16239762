package console

import (
	"context"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

func loadOperations(ctx context.Context, v *view) (ops.OperationPage, error) {
	request := ops.ListOperationsRequest{State: ops.OperationState(v.Param("state")), After: v.Param("cursor")}
	return web.Cached(ctx, v.service, v.service.ListOperations, request)
}

type operation struct {
	ops.Operation
	Items   ops.ItemPage
	Payload *ops.Payload // of an edit
}

// stateTab selects the rows of an operation in one state.
type stateTab struct {
	State string
	Count int64
}

// Tabs has one element for each state of a row.
func (o operation) Tabs() []stateTab {
	p := o.Progress
	return []stateTab{{"queued", p.Queued}, {"released", p.Released}, {"succeeded", p.Succeeded}, {"failed", p.Failed}, {"skipped", p.Skipped}}
}

func loadOperation(ctx context.Context, v *view) (o operation, err error) {
	s := v.service
	if o.Operation, err = web.Cached(ctx, s, s.GetOperation, ops.OperationRequest{ID: v.id}); err != nil {
		return o, err
	}
	v.Title = label(string(o.Verb)) + " of " + plural(o.Events, v.Noun())
	o.Payload = editedPayload(ctx, v, o.Verb, o.ID)
	request := ops.ItemsRequest{ID: o.ID, State: ops.ItemState(v.Param("state")), After: v.Param("cursor"), Limit: 20}
	o.Items, err = web.Cached(ctx, s, s.OperationItems, request)
	return o, err
}

// editedPayload returns the new payload of an edit, and nil for other verbs.
func editedPayload(ctx context.Context, v *view, verb ops.Verb, id string) *ops.Payload {
	if verb != ops.VerbEdit {
		return nil
	}
	edit, err := web.Cached(ctx, v.service, v.service.OperationPayload, ops.OperationRequest{ID: id})
	if err != nil {
		return &ops.Payload{Hidden: true}
	}
	return new(ops.Mask{}.Preview(edit.Payload, ops.PreviewBytes))
}
