package ops

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// operationDraft is the state of a preview whose items are still being written.
const operationDraft OperationState = "draft"

// storedOperation is a row of outbox_operations with its decoded details.
type storedOperation struct {
	*opsdb.Operation
	operationDetails
}

// operationDetails is the JSON column outbox_operations.details.
type operationDetails struct {
	Selection `json:"selection"`

	Rate            float64       `json:"rate"`
	Canary          int           `json:"canary"`
	MaxFailureShare float64       `json:"max_failure_share"`
	StallTimeout    time.Duration `json:"stall_timeout_ns"`
	History         time.Duration `json:"history_ns"`
	// BeforeCanary has the outcomes that precede the current canary. A runner sets it.
	BeforeCanary *OperationProgress `json:"before_canary,omitempty"`

	Reason      string `json:"reason,omitempty"`
	Ticket      string `json:"ticket,omitempty"`
	PreviewedBy string `json:"previewed_by"`
	RequestedBy string `json:"requested_by,omitempty"`
	ApprovedBy  string `json:"approved_by,omitempty"`
	StoppedBy   string `json:"stopped_by,omitempty"`
	StopReason  string `json:"stop_reason,omitempty"`
}

func decodeOperation(row *opsdb.Operation) (*storedOperation, error) {
	op := &storedOperation{Operation: row}
	return op, wrap("decode operation "+row.ID, json.Unmarshal([]byte(row.Details), &op.operationDetails))
}

func (op *storedOperation) verb() Verb            { return Verb(op.Verb) }
func (op *storedOperation) state() OperationState { return OperationState(op.State) }

// destinations is sorted, so that concurrent reservations cannot deadlock.
func (op *storedOperation) destinations() []string {
	return slices.Sorted(slices.Values(convertAll(op.ByDestination, func(t Tally) string { return t.Name })))
}

func (op *storedOperation) progress() OperationProgress {
	return OperationProgress{Queued: op.Events - op.Released - op.Succeeded - op.Failed - op.Skipped,
		Released: op.Released, Succeeded: op.Succeeded, Failed: op.Failed, Skipped: op.Skipped}
}

func (op *storedOperation) result() OperationResult {
	switch {
	case op.state() != OperationDone:
		return ""
	case op.Succeeded >= op.Events:
		return ResultSucceeded
	case op.Succeeded == 0 && op.Failed > 0:
		return ResultFailed
	}
	return ResultPartial
}

func (op *storedOperation) visible(ctx context.Context) Operation {
	p := Operation{
		ID: op.ID, Table: op.Source, Verb: op.verb(), State: op.state(), Result: op.result(), Selection: op.Selection, Progress: op.progress(),
		Reason: op.Reason, Ticket: op.Ticket, Rate: op.Rate, Canary: op.Canary, MaxFailureShare: op.MaxFailureShare,
		PreviewedBy: op.PreviewedBy, RequestedBy: op.RequestedBy, ApprovedBy: op.ApprovedBy, StoppedBy: op.StoppedBy,
		StopReason: visibleStopReason(ctx, op.StopReason), CreatedAt: op.CreatedAt, StartedAt: op.StartedAt, FinishedAt: op.FinishedAt,
	}
	p.Where, p.Ineligible = visibleFilter(ctx, p.Where), visibleReasons(ctx, p.Ineligible)
	if op.Owned() {
		p.Runner = op.Owner
	}
	return p
}

// makeRunnable starts or resumes the operation, with a new canary if it has one.
func (op *storedOperation) makeRunnable() {
	op.State, op.BeforeCanary, op.StoppedBy, op.StopReason = string(OperationRunning), nil, "", ""
	if op.Canary > 0 {
		op.State = string(OperationCanary)
	}
}

// stop enters a state that is not runnable, and fences the runner.
func (op *storedOperation) stop(state OperationState, by, reason string) {
	op.State, op.StoppedBy, op.StopReason = string(state), by, reason
	op.Disown()
	if state.Finished() {
		op.FinishedAt, op.TrimAt = op.Now, op.Now.Add(op.History)
	}
}

func (op *storedOperation) auditRecord(step, reason string) AuditRecord {
	p := op.progress()
	r := AuditRecord{
		Action: op.Verb + "." + step, Outcome: op.State, Reason: cmp.Or(reason, op.Reason), Ticket: op.Ticket, Operation: op.ID, Token: op.ID,
		Filter: op.Where, FirstRow: op.FromRow, LastRow: op.ToRow, Oldest: op.Oldest, Newest: op.Newest, Count: op.Events,
		Detail: fmt.Sprintf("%d succeeded, %d failed, %d skipped, %d released, %d queued; rate %v/s", p.Succeeded, p.Failed, p.Skipped, p.Released, p.Queued, op.Rate),
	}
	if result := op.result(); result == ResultPartial || result == ResultFailed {
		r.Outcome = string(result)
	}
	if len(op.ByDestination) == 1 {
		r.Destination = op.ByDestination[0].Name
	}
	if op.Target != "" {
		r.Detail += "; target " + op.Target
	}
	if op.PayloadSHA256 != "" {
		r.Detail += "; payload SHA-256 " + op.PayloadSHA256
	}
	return r
}

func (o *Operations) load(ctx context.Context, id string) (*storedOperation, error) {
	if err := o.audit.Ready(ctx); err != nil {
		return nil, err
	}
	return readOperation(ctx, o.db, o.cfg.Table, fold(id))
}

func readOperation(ctx context.Context, db *opsdb.DB, table, id string) (*storedOperation, error) {
	row, err := db.Operations.Get(ctx, table, id)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, unknownOperation(table, id)
	} else if err != nil {
		return nil, wrap("read the operation", err)
	}
	return decodeOperation(&row)
}

func unknownOperation(table, id string) error {
	return outrider.WithHint(errorf(ErrNotFound, "%s has no operation or token %.40q", table, id),
		"use the same --source and --tasks as for the preview, or preview again if the token has expired; to find an operation, run: outrider ops list")
}

// transition describes a change of state for the audit log.
type transition struct {
	actor        Actor
	step, reason string // an empty step is not audited
}

// update changes an operation under its row lock. If the state changes, the same
// transaction reserves or releases the destinations and appends t to the audit log.
func (o *Operations) update(ctx context.Context, id string, t transition, change func(*storedOperation) error) (*storedOperation, error) {
	return o.updateAndAdmit(ctx, id, t, nil, change)
}

// admission can replace the new state of an operation. It runs after the reservations
// have changed, so that it can lock the audit log without a deadlock.
type admission func(context.Context, outrider.Execer, *storedOperation) error

// updateAndAdmit is update with an admission, which can be nil.
func (o *Operations) updateAndAdmit(ctx context.Context, id string, t transition, admit admission, change func(*storedOperation) error) (op *storedOperation, err error) {
	err = o.db.Operations.Update(ctx, o.cfg.Table, id, func(ctx context.Context, tx *sql.Tx, row *opsdb.Operation) (err error) {
		if op, err = decodeOperation(row); err != nil {
			return err
		}
		before := op.state()
		if err := change(op); err != nil {
			return err
		}
		details, err := json.Marshal(op.operationDetails)
		if row.Details = string(details); err != nil || op.state() == before {
			return err
		}
		if err = o.updateScopes(ctx, tx, op, before); err == nil && admit != nil {
			err = admit(ctx, tx, op)
		}
		if err != nil || t.step == "" {
			return err
		}
		return o.audit.Append(ctx, tx, t.actor, op.auditRecord(t.step, t.reason))
	})
	if errors.Is(err, sql.ErrNoRows) {
		return nil, unknownOperation(o.cfg.Table, id)
	}
	return op, err
}

func (o *Operations) updateScopes(ctx context.Context, tx *sql.Tx, op *storedOperation, before OperationState) error {
	change := o.db.Operations.ReserveScope
	if op.state().Finished() {
		change = o.db.Operations.ReleaseScope
	} else if before != OperationPreviewed {
		return nil
	}
	for _, destination := range op.destinations() {
		if err := change(ctx, tx, op.Operation, destination); err != nil {
			return wrap("update the reservation of "+destination, err)
		}
	}
	return nil
}
