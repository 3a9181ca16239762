package store

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
)

// TxFunc runs in the transaction that changes events, just before the commit. An
// error rolls the change back. It can be called again if the transaction is
// retried. Statements use the placeholders of the database's dialect.
type TxFunc func(ctx context.Context, tx outrider.Execer) error

// ErrSegmentChanged reports that a segment was left unchanged because its events
// changed, or could not be locked in time. A later run can list them again.
var ErrSegmentChanged = errors.New("the events changed or are in use")

// Periods are how long finished events are kept. Zero means forever. An event
// with different states in several destinations is kept for the longest period.
//
// An event is finished when every destination has published, discarded or excluded
// it. A pending, claimed or FAILED event is not finished, and neither is any event
// of a stream without destinations. A finished event expires when its period has
// passed by the database's clock, counted from its completion time if the store
// knows it and from its creation time otherwise. The streams know the time of a
// discard, and count a delayed event from the time at which it became available.
type Periods struct {
	Published time.Duration // also applies to excluded events
	Discarded time.Duration
}

// SegmentParams select expired events.
type SegmentParams struct {
	Periods Periods
	// After is SegmentPage.Next of the previous page, or empty for the first page.
	After string
	// Limit is the most events in a segment of rows. 0: MaxRows, which is also the maximum.
	Limit int
	// Payloads selects only events that still have a payload, as segments of rows.
	Payloads bool
	// Quick allows the store to omit expired events that it could find only by examining
	// the unexpired ones too. It must be the same for all pages of a pass.
	Quick bool
}

// SegmentPage is one step of a pass over a store.
type SegmentPage struct {
	Segments []Segment
	// Next continues the pass, also in another process. It is empty at the end.
	Next string
	// Transient reports that only the current pass can continue from this page and the later
	// ones, so their Next must not be saved as a checkpoint.
	Transient bool
	// Needed counts the examined events that are old enough but not finished, and those in Kept.
	Needed int64
	// Kept counts the expired events that the store keeps, by reason. A reason can follow
	// a number in a message, as "referenced by foreign key F of table T" does.
	Kept map[string]int64
	// Undecided is set if the store keeps some of them only because it lacks a setting. The
	// caller should complete the pass, and then fail with this error.
	Undecided error
}

// Segment is a set of expired events that are removed in one transaction: either
// a whole partition, which can be empty, or a list of rows.
type Segment struct {
	Partition string
	Rows      []string // row IDs, if Partition is empty
	Events    int64
	Periods   Periods // under which the events expired
	// Token is private to the store, which uses it to detect changes.
	Token string
}

// Retained is a finished event with all the data that its removal would lose.
type Retained struct {
	Record outrider.Record
	// States has the final state for each destination.
	States map[string]State
	// Deliveries has what is known about the delivery to each destination. Package
	// ops sets it, not stores. A missing value means DeliveryNotRecorded.
	Deliveries map[string]Delivery
	// Columns has the other columns of an adopted table or a task, as text. A nil
	// value is NULL. Binary values are hexadecimal with the prefix \x.
	Columns map[string]*string
}

// Size returns the approximate bytes of the event's content.
func (r Retained) Size() int {
	n := r.Record.Size()
	for _, value := range r.Columns {
		if value != nil {
			n += len(*value)
		}
	}
	return n
}
