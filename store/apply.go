package store

import (
	"context"

	"github.com/outrider-dev/outrider"
)

// ApplyFunc is a TxFunc that also receives the IDs of the changed rows.
type ApplyFunc func(ctx context.Context, tx outrider.Execer, changed []string) error

// Action is a change of an event's state for one destination.
type Action uint8

const (
	// Redrive makes a FAILED event due, with a new attempt budget. It discards a task's
	// pending or failed failure task, and leaves the task unchanged while that is running.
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
