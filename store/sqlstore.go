package store

import (
	"context"
	"time"
)

// SQLStore is a Store that keeps its events or tasks in a database. It has the methods that
// package ops needs to search, change, diagnose and remove them. Every store except that of
// package memstore implements it.
//
// The methods are primitives. Package ops decides when to call them, records the calls in the
// audit log, and masks the results, so an application should use an ops.Service instead.
type SQLStore interface {
	Store
	Inspector
	Operator

	// InspectLeases is like Status, but it sets only Workers, NeedsRebase, AtGapLimit, Relays, and the
	// Name and Leases of each destination. Destinations are ordered by name.
	InspectLeases(ctx context.Context) (Status, error)

	// Scan returns one page in the store's row order. It examines a bounded number
	// of rows, so a page can be short or empty without being the last one. Finding
	// unfinished events does not get slower as published events accumulate.
	Scan(ctx context.Context, p ScanParams) (ScanPage, error)

	// FindRows returns the row IDs for at most MaxRows IDs, which it interprets like
	// Inspector.Show. The result is unordered, and can include duplicates and the
	// requested row IDs that do not exist.
	FindRows(ctx context.Context, ids []string) ([]string, error)

	// BlockingRow returns the ID of the row for which later events of a key wait, or "".
	BlockingRow(ctx context.Context, destination, key string) (string, error)

	// CountFailures groups FAILED events by destination, event type, error class and
	// message. Messages that differ only in IDs and numbers can share a group, unless
	// those are status or error codes. It returns the limit largest groups.
	// An empty destination selects all destinations.
	CountFailures(ctx context.Context, destination string, limit int) ([]FailureCount, error)

	// DeliveryRecords returns the records of each entry, oldest first. It uses the
	// Destination, Row, State and CreatedAt of the entries. There are no records if
	// their table is missing or the role cannot read it. The store reports the records
	// as they are, and package ops interprets them.
	DeliveryRecords(ctx context.Context, entries []Entry) ([][]DeliveryRecord, error)

	// TrimDeliveryRecords removes a bounded number of records whose events no longer
	// exist. Maintainer.Maintain does the same.
	TrimDeliveryRecords(ctx context.Context) error

	// Diagnose checks the store's own tables. It changes nothing and reads a bounded number
	// of rows. If a check fails, it returns the results of the others together with the error.
	Diagnose(ctx context.Context) (Diagnosis, error)

	// Apply performs an action on those of the given rows that are in a state that
	// the action accepts, and returns their IDs. It leaves other rows unchanged.
	// It calls record, if not nil, in the same transaction, even if no row changed. If the
	// database rejects some rows, Apply commits the others and returns them with ErrRowRejected.
	// The error is errors.ErrUnsupported if the table cannot express the action.
	Apply(ctx context.Context, p ApplyParams, record ApplyFunc) (changed []string, err error)

	// Reinsert stores at most MaxRows archived events, with their event IDs, as
	// pending for one destination. No other destination receives them. It returns a
	// row ID for each event, which can differ from the archived one, or "" if the
	// event is still in the table. record receives the same list. Overrides are
	// indexed by archived row ID.
	Reinsert(ctx context.Context, destination string, events []Retained, overrides map[string]Override, record ApplyFunc) ([]string, error)

	// Segments lists expired events, examining a bounded number of rows. A page can
	// be empty without being the last one. An unexpired event does not retain its
	// neighbors. Periods explains when an event expires.
	Segments(ctx context.Context, p SegmentParams) (SegmentPage, error)

	// ReadSegment calls yield for each event of a segment, using bounded memory and
	// no long transaction. It stops at the first error. The states can be those that
	// Segments found, because Drop refuses a segment whose states have changed.
	// The caller can keep the events, but must not change their maps.
	ReadSegment(ctx context.Context, s Segment, yield func(Retained) error) error

	// Drop removes a segment's events and their delivery state. It checks them again
	// under lock, and returns ErrSegmentChanged unless the segment still consists of
	// exactly the expired events that Segments found.
	Drop(ctx context.Context, s Segment, record TxFunc) error

	// ErasePayloads is like Drop for a segment listed with SegmentParams.Payloads,
	// but it removes only the payloads and the text of their errors. An erased event is
	// never delivered again.
	ErasePayloads(ctx context.Context, s Segment, record TxFunc) error

	// Trim removes up to limit journal rows older than keep, and returns their
	// number. It also creates upcoming partitions of a table partitioned by time.
	Trim(ctx context.Context, keep time.Duration, limit int) (int64, error)

	// ReplicationLag returns the largest lag of a replica, or 0 if it is unknown.
	ReplicationLag(ctx context.Context) (time.Duration, error)
}

// RowStore has the further methods of a SQLStore whose rows hold their own delivery status: the
// task table, an adopted table, and MySQL's row layout. Package rowstore implements it.
//
// Such a table differs from a stream in three ways. Its mapping may be unable to express an action,
// other programs can lock or claim its rows, and it may lack the indexes that make counting cheap.
type RowStore interface {
	// CheckAction returns errors.ErrUnsupported if Apply would return it for the action. scheduled
	// reports that the row is a scheduled one. CheckAction changes and locks nothing.
	CheckAction(ctx context.Context, action Action, scheduled bool) error

	// DiscardWrites describes what a discard changes in the application's table. It is empty if
	// a discard changes nothing there.
	DiscardWrites() string
	// CheckDiscard returns the reason why the store refuses every discard, or nil. See Target.AsPublished.
	CheckDiscard(asPublished bool) error

	// CheckRowLocks reports a session that keeps some of the first pending rows locked, or rows whose
	// claims are overdue. It changes nothing, and examines a bounded number of rows.
	CheckRowLocks(ctx context.Context) ([]Finding, error)

	// LastForeignClaim returns the latest claim that another program has made since Outrider
	// began to serve the table, or the zero value. It examines a bounded number of rows.
	LastForeignClaim(ctx context.Context) (ForeignClaim, error)

	// QuickStatus is like Inspector.Status, but it takes the counts that need a scan of the whole
	// table from the last scan, and repeats that in the background. Until a scan has succeeded,
	// they are lower bounds.
	QuickStatus(ctx context.Context) (Status, error)

	// CountBlocked counts the other pending events that wait behind the given ones. An estimate is a lower bound.
	// Its cost does not grow with the finished events of other keys. The caller passes at most 10,000
	// ordered events, of which only Destination, Row, Key and CreatedAt need to be set.
	CountBlocked(ctx context.Context, events []Entry) (Count, error)

	// Blockers returns the first event that blocks each ordering key, unless that is only a slow delivery.
	// It sets Row, Key and State, which is Failed or Waiting. Its cost does not grow with the finished events.
	Blockers(ctx context.Context) ([]Entry, error)

	// WithPublishedSuccessors returns the given events and the published events that follow them on
	// their keys, each once, in the order of delivery. It can include other published events.
	// complete is false if it has omitted some, because finding them would be expensive.
	// It takes the same events as CountBlocked.
	WithPublishedSuccessors(ctx context.Context, events []Entry) (ordered []Entry, complete bool, err error)
}
