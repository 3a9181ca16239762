package ops

import (
	"cmp"
	"context"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// maxOperationNote is the longest reason or ticket, in bytes.
const maxOperationNote = 2000

// ApproveOperation lets an operation run with the selection and settings that were
// requested. The error is ErrRefused if the actor requested it.
func (o *Operations) ApproveOperation(ctx context.Context, actor Actor, r OperationRequest) (Operation, error) {
	return o.control(ctx, actor, r, "approve", func(op *storedOperation) error {
		switch {
		case fold(actor.Name) == fold(op.RequestedBy):
			return outrider.WithHint(errorf(ErrRefused, "%q requested this operation and cannot also approve it", actor.Name),
				"ask a second person to run: outrider ops approve "+op.ID)
		case op.state() == OperationAwaitingApproval:
			op.ApprovedBy = actor.Name
			op.makeRunnable()
		case op.ApprovedBy == "" || op.state() == OperationCanceled:
			return op.cannot("approve")
		}
		return nil
	})
}

// PauseOperation stops an operation until it is resumed. After it returns, the
// operation changes no further event. Relays still deliver those already released.
func (o *Operations) PauseOperation(ctx context.Context, actor Actor, r OperationRequest) (Operation, error) {
	return o.control(ctx, actor, r, "pause", func(op *storedOperation) error {
		if op.state().Runnable() {
			op.stop(OperationPaused, actor.Name, r.Reason)
		} else if op.state() != OperationPaused {
			return op.cannot("pause")
		}
		return nil
	})
}

// ResumeOperation continues a paused operation with a new canary. It does not repeat
// failed items, and does nothing if the operation is already running.
func (o *Operations) ResumeOperation(ctx context.Context, actor Actor, r OperationRequest) (Operation, error) {
	return o.control(ctx, actor, r, "resume", func(op *storedOperation) error {
		switch {
		case op.state() == OperationPaused:
			op.Rate = cmp.Or(r.Rate, op.Rate)
			op.makeRunnable()
		case !op.state().Runnable():
			return op.cannot("resume")
		case r.Rate != 0 && r.Rate != op.Rate:
			return outrider.WithHint(errorf(ErrConflict, "cannot change the rate of a running operation"), "first run: outrider ops pause "+op.ID)
		}
		return nil
	})
}

// CancelOperation ends an operation, or rejects one that awaits approval. Queued
// events keep their state. Relays still deliver those already released. A replay's copies
// of archived events are erased; if that fails, a Runner or Cleaner completes it.
func (o *Operations) CancelOperation(ctx context.Context, actor Actor, r OperationRequest) (Operation, error) {
	canceled, err := o.control(ctx, actor, r, "cancel", func(op *storedOperation) error {
		if op.StartedAt.IsZero() || op.state() == OperationDone {
			return op.cannot("cancel")
		}
		if op.state() != OperationCanceled {
			op.stop(OperationCanceled, actor.Name, r.Reason)
		}
		return nil
	})
	if err != nil || !canceled.FromArchive {
		return canceled, err
	}
	if err := o.db.Retention.EraseArchived(ctx, canceled.ID); err != nil {
		o.cfg.Logger.Warn("cannot erase the payloads of a canceled replay; the next cleanup tries again", "operation", canceled.ID, "error", err)
	}
	return canceled, nil
}

func (o *Operations) control(ctx context.Context, actor Actor, r OperationRequest, step string, change func(*storedOperation) error) (Operation, error) {
	if err := cmp.Or(checkRequester(actor, r.Reason), checkRate(r.Rate), o.audit.Ready(ctx)); err != nil {
		return Operation{}, err
	}
	op, err := o.update(ctx, fold(r.ID), transition{actor, step, r.Reason}, change)
	if err != nil {
		return Operation{}, err
	}
	return op.visible(ctx), nil
}

func (op *storedOperation) cannot(step string) error {
	return outrider.WithHint(errorf(ErrConflict, "cannot %s operation %s: its state is %s", step, op.ID, op.State), "run: outrider ops show "+op.ID)
}

func checkRequester(actor Actor, notes ...string) error {
	if strings.TrimSpace(actor.Name) == "" || len(actor.Name) > opsdb.MaxName {
		return errorf(ErrInvalid, "the actor's name must have 1 to %d bytes", opsdb.MaxName)
	}
	for _, note := range notes {
		if len(note) > maxOperationNote {
			return errorf(ErrInvalid, "the reason or ticket has %d bytes; the maximum is %d", len(note), maxOperationNote)
		}
	}
	return nil
}
