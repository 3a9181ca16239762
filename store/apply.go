package store

import (
	"context"

	"github.com/outrider-dev/outrider"
)

// Applier is a Store that changes events and records the change in one transaction.
type Applier interface {
	// Apply performs an action on those of the given rows that are in a state that
	// the action accepts, and returns their IDs. It leaves other rows unchanged.
	// It calls record, if not nil, even if no row changed. If the database rejects
	// some rows, Apply commits the others and returns them with ErrRowRejected.
	// The error is errors.ErrUnsupported if the table cannot express the action.
	Apply(ctx context.Context, p ApplyParams, record ApplyFunc) (changed []string, err error)
}

// ActionChecker is an Applier whose table cannot express every action.
type ActionChecker interface {
	// CheckAction returns errors.ErrUnsupported if Apply would return it for the action. scheduled
	// reports that the row is a scheduled one. CheckAction changes and locks nothing.
	CheckAction(ctx context.Context, action Action, scheduled bool) error
}

// ApplyFunc is a TxFunc that also receives the IDs of the changed rows.
type ApplyFunc func(ctx context.Context, tx outrider.Execer, changed []string) error

// Action is a change of an event's state for one destination.
type Action uint8

const (
	// Redrive makes a FAILED event due, with a new attempt budget.
	Redrive Action = iota + 1
	// Discard makes a FAILED event DISCARDED and unblocks its key.
	Discard
	// Restore makes a DISCARDED event FAILED again. It does not block its key.
	Restore
	// Replay makes a PUBLISHED or EXCLUDED event due, with the same event ID. An
	// erased event is left unchanged. The store need not order replayed events.
	Replay
	// RequestCancel asks the worker of a running task to stop it. The task stays
	// claimed until its handler has ended. A table that cannot store the request
	// returns errors.ErrUnsupported, even if no row is given.
	RequestCancel
)

// ApplyParams describe one call of Apply.
type ApplyParams struct {
	Action Action
	// Destination is an Entry.Destination. Required.
	Destination string
	// Rows are at most MaxRows row IDs.
	Rows []string
	// Holds, if set, reports whether a row with an event ID still holds what the caller has selected.
	// A store in which a row can get another event, as by the replacement of a task, calls it
	// under the row's lock, and leaves the row unchanged if it returns false.
	Holds func(row, eventID string) bool
	// Named extends Redrive and Discard to all states that Operator.Retry and
	// Operator.Skip accept for a Target.ID, with the same effect.
	Named bool
	// Superseded extends Redrive to failed tasks with TaskDetails.Superseded.
	Superseded bool
	// Scheduled extends Redrive and Discard as Target.Scheduled does.
	Scheduled bool
	// AsPublished extends Discard as Target.AsPublished does.
	AsPublished bool
	// Overrides are stored for the changed rows, by row ID. Each replaces the row's
	// previous override. They require the tables of the migration set migrate.Ops.
	Overrides map[string]Override
}

// Override changes what one destination receives for an event. The store applies it
// each time it claims the event. The event's row keeps the original content.
type Override struct {
	// Payload replaces the payload unless it is nil.
	Payload []byte
	// Target, if not empty, becomes the record's Target.
	Target string
	// Headers are added to the event's headers.
	Headers map[string]string
}

// Reinserter is a Store that can deliver events again that retention has removed.
type Reinserter interface {
	// Reinsert stores at most MaxRows archived events, with their event IDs, as
	// pending for one destination. No other destination receives them. It returns a
	// row ID for each event, which can differ from the archived one, or "" if the
	// event is still in the table. record receives the same list. Overrides are
	// indexed by archived row ID.
	Reinsert(ctx context.Context, destination string, events []Retained, overrides map[string]Override, record ApplyFunc) ([]string, error)
}
