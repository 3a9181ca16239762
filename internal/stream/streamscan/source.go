// Package streamscan has the parts of diagnosis and bulk operations that the stream
// stores share. A store provides index lookups; this package chooses and merges them.
package streamscan

import (
	"context"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Source is a stream, restricted to the destinations that a scan selects.
type Source interface {
	Destinations() []string
	// Candidates reads a range of an index, in the order of row IDs.
	Candidates(ctx context.Context, l Lookup) ([]Candidate, error)
	// FirstUnread returns a lower bound of the rows that a lease has not settled.
	FirstUnread(ctx context.Context) (int64, error)
	// LastExcluded returns an upper bound of the excluded rows.
	LastExcluded(ctx context.Context) (int64, error)
	// Rows reads those of the given rows that exist or have a delivery state row.
	Rows(ctx context.Context, ids []int64, content store.Content) (map[int64]Row, error)
	// Payload reads the payload of a Large row. It is nil if it was removed meanwhile.
	Payload(ctx context.Context, id int64) ([]byte, error)
}

// LateSource is a Source that can have unread events below FirstUnread. The indexes Late and Gaps
// find them.
type LateSource interface {
	Source
	HasLateEvents() bool
}

// Index is a way to find rows.
type Index uint8

// The indexes of a stream.
const (
	Events  Index = iota // all events, or those of Key
	States               // the delivery state rows of Destination in State
	Blocked              // the events that wait in the blocked keys of Destination
	Head                 // the event that blocks Key in Destination
	Journal              // journal entries, with their number and time of settlement
	Late                 // the events that were committed late, and that a lease has not settled
	Gaps                 // the events that were committed late, and have no position yet
)

// Lookup is a range of an index. The result can include rows of other keys than Key.
type Lookup struct {
	Index                   Index
	Destination, State, Key string
	From, To                int64 // inclusive
	NotPending              bool  // the scan does not select store.Pending
	Descending              bool
	Limit                   int
	// Since and Until are inclusive bounds of the creation time, for Events without a Key. A zero
	// time is no bound.
	Since, Until time.Time
}

// Timed reports whether the lookup has a bound of the creation time.
func (l Lookup) Timed() bool { return !l.Since.IsZero() || !l.Until.IsZero() }

// Ordered replaces {order} in a statement with the direction of the lookup.
func (l Lookup) Ordered(statement string) string {
	if l.Descending {
		return strings.ReplaceAll(statement, "{order}", "desc")
	}
	return strings.ReplaceAll(statement, "{order}", "asc")
}

// Candidate is a row that can match a scan.
type Candidate struct {
	ID int64
	// Micros is the creation time in microseconds since 1970, or 0 if it is unknown.
	Micros int64
	// EndsWindow marks the last row that a lookup examined before it reached its limit of work.
	// The index continues after it.
	EndsWindow bool

	cost int // of finding it, in addition to one candidate
}

// Row is an event with its state in each destination.
type Row struct {
	Entries []store.Entry
	Record  *outrider.Record // nil if the row was deleted
	Erased  bool
	Large   bool // the payload was not read
}
