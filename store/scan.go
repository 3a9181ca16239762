package store

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider"
)

// ScanParams select events. All conditions must hold; a zero value is no condition.
type ScanParams struct {
	Destination string
	// States are alternatives. Pending does not include Waiting or Scheduled.
	States []State
	// Expired allows a store to omit the rows whose reason is not ReasonExpired.
	Expired bool
	Key     string
	// Batch allows a store to omit the rows that are not members of this batch.
	Batch string
	// Rows are at most MaxRows row IDs. Unknown and malformed IDs match nothing.
	Rows []string
	// FromRow and ToRow are inclusive bounds of the row ID.
	FromRow, ToRow string
	// Since (inclusive) and Until (exclusive) bound the creation time.
	Since, Until time.Time

	// After is ScanPage.Next or Scanned.Cursor from a scan with the same conditions.
	After      string
	Descending bool
	// InKeyOrder returns the events of Key in the order of their delivery, if that differs from the
	// row order. FromRow and ToRow then refer to that order, and their rows and that of After must exist.
	InKeyOrder bool
	// ByTime returns the events in the order of their creation, if the row IDs are not integers and
	// the store need not sort many finished rows for it; see ScanPage.NotByTime. InKeyOrder takes precedence.
	ByTime bool
	// Fresh makes a store that caches which rows are failed or claimed refresh that list for the first page.
	Fresh bool
	// Limit is the most rows in a page. 0: 50. Maximum: MaxRows. A row has one
	// result for each destination, and a page never splits them.
	Limit int
	// Content selects how much of each event is read.
	Content Content
}

// Content is the part of an event that a scan reads in addition to its Entry.
type Content uint8

// The values of Content.
const (
	EntryOnly   Content = iota
	WithHeaders         // the record without its payload
	WithPayload         // the whole record; a page ends after about 16 MiB
)

// ScanPage is one page of a scan.
type ScanPage struct {
	Events []Scanned
	// Next continues the scan, also in another process. It is empty at the end.
	Next string
	// Now is the time by the database's clock.
	Now time.Time
	// NotByTime reports that ByTime had no effect, and that the order of the row IDs can be random.
	NotByTime bool
}

// Scanned is the state of one event for one destination.
type Scanned struct {
	Entry
	// Cursor continues the scan after this event's row.
	Cursor string
	// Record is nil for EntryOnly, and if the event's row was deleted.
	Record *outrider.Record
	// Erased reports that the row or its payload was removed, so that the event
	// cannot be delivered again.
	Erased bool
}

// FailureCount is a group of FAILED events.
type FailureCount struct {
	Destination, Type, Class string
	// Message and Row are examples from the group.
	Message, Row string
	Count        Count
	// Superseded counts the tasks with TaskDetails.Superseded.
	Superseded int64
	// First and Last bound the times of the events' last failures.
	First, Last time.Time
}

// Historian is a Store that records settled batches.
type Historian interface {
	// History returns the recorded batches that can have contained a row, oldest first.
	History(ctx context.Context, row string) ([]SettledBatch, error)
}

// SettledBatch is the record of one settled claim.
type SettledBatch struct {
	Destination, Relay string
	Kind               Kind
	FromRow, ToRow     string
	Records, Published int
	Receipts           []string
	SettledAt          time.Time
}
