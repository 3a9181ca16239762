package store

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
)

// Inspector is the part of a SQLStore that shows operators what it holds. Package memstore
// implements it too. No call grows with
// history: lists are paged, counts are capped or estimated, and each query has
// a time-out.
type Inspector interface {
	// Status sums up each destination, the one with the oldest pending event
	// first.
	Status(ctx context.Context) (Status, error)
	// List pages through events, in order of row id; those of one key are in
	// the order of their delivery. With several
	// destinations a page ends with a whole row, even if that is more than
	// the limit.
	List(ctx context.Context, p ListParams) (Page, error)
	// Show gives one event with its payload and how it stands with each
	// destination; id is the event's id or its row's. Several events can
	// share an id. None of it: an error that says so, or an empty list.
	// An event whose row somebody deleted before all destinations were done
	// with it is listed and shown with what is left.
	Show(ctx context.Context, id string) ([]Detail, error)
}

// Operator is the part of a SQLStore with which an operator acts on failed events. Package memstore
// implements it too.
type Operator interface {
	// Retry makes FAILED events due at once with a fresh attempt budget; an
	// event that waits for its next attempt is hurried, its count kept.
	Retry(ctx context.Context, t Target) (int, error)
	// Skip discards FAILED or waiting events and lets their keys go on.
	Skip(ctx context.Context, t Target) (int, error)
}

// Rebaser is a Store whose position belongs to one database cluster and can be
// moved to another, after a restore.
type Rebaser interface {
	// Rebase computes what is pending from the old position and makes a new
	// one here. Nobody may hold a lease. dry only counts.
	Rebase(ctx context.Context, dry bool) (RebaseReport, error)
}

// Count is a number that may be capped or estimated, and says so.
type Count struct {
	N        int64 `json:"n"`
	Estimate bool  `json:"estimate,omitempty"` // at least N, or about N
	// Approximate is set with Estimate if the true number can also be lower than N.
	Approximate bool `json:"approximate,omitempty"`
}

// Add returns the sum of two counts, which is an estimate if either of them is.
func (c Count) Add(other Count) Count {
	return Count{N: c.N + other.N, Estimate: c.Estimate || other.Estimate, Approximate: c.Approximate || other.Approximate}
}

// Status is the state of one store.
type Status struct {
	// Workers says that these are tasks, which no relay has in hand: see package task.
	Workers bool
	// DiscardWrites describes what a discard changes in an adopted table. It is empty for other tables.
	DiscardWrites string `json:",omitempty"`
	// ClockAdvice is what to check if the creation times of an adopted table are wrong. It is empty for other tables.
	ClockAdvice string `json:"-"`

	Destinations []DestinationStatus `json:"destinations"`
	Relays       []RelayStatus       `json:"relays"`
	// OldestTransaction is for how long the oldest transaction has been open
	// that keeps the database from tidying up; 0: none that is known.
	OldestTransaction time.Duration `json:"oldest_transaction_ns"`
	// OpenGaps is the number of ranges of row IDs in which the stream layout of MySQL still waits
	// for commits. A transaction that inserts events, or a long statement, keeps a gap open.
	OpenGaps int `json:"open_gaps,omitempty"`
	// AtGapLimit reports that new events are not delivered until some of these gaps close.
	AtGapLimit bool `json:"at_gap_limit,omitempty"`
	// Storage is what the outbox takes up.
	Storage Storage `json:"storage"`
	// Warnings are findings that need somebody, each with its fix.
	Warnings []string `json:"warnings,omitempty"`
	// Findings has those warnings that explain undelivered rows, with their codes. If it is empty,
	// SQLStore.Diagnose provides the codes.
	Findings []Finding `json:"-"`
	// NeedsRebase reports that relays cannot start until Rebaser.Rebase is called.
	NeedsRebase bool `json:"needs_rebase,omitempty"`
}

// Storage is what the outbox takes up. All of it is 0 in a store that does not
// know.
type Storage struct {
	// Bytes are those of the outbox's tables with their indexes; of a database
	// that is one file, those of the file.
	Bytes int64 `json:"bytes"`
	// Partitions are those of the events' table. 0: the database has none, and
	// keeps no dead rows either, so the next two say nothing.
	Partitions int `json:"partitions"`
	// DeadRows is about how many rows await vacuum.
	DeadRows int64 `json:"dead_rows"`
	// LastPartitionIDs is how many ids have been handed out since the last
	// partition's first, 0 while there is another ahead of it. The last has no
	// end, so no insert fails for want of one; but while this grows none is made
	// ahead. -1: there is no such partition, and inserts beyond the last will
	// fail.
	LastPartitionIDs int64 `json:"last_partition_ids"`
}

// DestinationStatus is how one destination stands. Ages are by the database's
// clock; 0 where there is none.
type DestinationStatus struct {
	Name          string        `json:"name"`
	OldestPending time.Duration `json:"oldest_pending_ns"` // not delivered, due, not failed
	OldestBlocked time.Duration `json:"oldest_blocked_ns"` // of the failed or waiting heads that hold keys back
	OldestFailed  time.Duration `json:"oldest_failed_ns"`
	Pending       Count         `json:"pending"`
	Publishing    Count         `json:"publishing"`
	Stuck         Count         `json:"stuck"` // of those Publishing, the ones that nobody who lives has in hand
	Waiting       Count         `json:"waiting"`
	Scheduled     Count         `json:"scheduled"`
	Failed        Count         `json:"failed"`
	// FailedByType are those Failed by event type; with an estimate, of the ones
	// that were counted.
	FailedByType map[string]int64 `json:"failed_by_type,omitempty"`
	// FailedUnique counts those of the counted ones that are tasks with a unique key, which they hold.
	FailedUnique int64         `json:"failed_unique,omitempty"`
	BlockedKeys  Count         `json:"blocked_keys"`
	Leases       []LeaseStatus `json:"leases"`
	// Excluded counts the stored events that are older than the destination's
	// start position.
	Excluded Count `json:"excluded,omitzero"`
	// Expired counts the rows of an adopted table that are not sent because their
	// deadline has passed.
	Expired Count `json:"expired,omitzero"`
	// HeldTypes has the remaining time for each task type that no worker claims; see Outcome.Hold.
	HeldTypes map[string]time.Duration `json:"held_types_ns,omitempty"`
	// HeldGroups is the same for groups of tasks.
	HeldGroups []GroupHold `json:"held_groups,omitempty"`
	// Queues divides the Pending tasks. It is empty for events.
	Queues []TaskQueue `json:"-"`
	// FirstTasks has, for a long backlog of tasks, the first MaxRows of each unfinished state among those that
	// were examined, in the order of their IDs. A Scan for the first ones of a state could read the whole backlog.
	FirstTasks []TaskRow `json:"-"`
	// NewFirst is nil unless tasks are pending in a table whose new tasks go before all others.
	NewFirst *NewTasksFirst `json:"-"`
	// Schedules has the recurring tasks, by name.
	Schedules []ScheduleStatus `json:"schedules,omitempty"`
	// IncludeSQL is a statement that makes the excluded events pending, to be run
	// while the relays are stopped. It is empty for a Retirer, whose destination
	// is retired and added again instead.
	IncludeSQL string `json:"include_sql,omitempty"`
	// Ages is nil unless the store examines the undelivered events in order to count them.
	Ages *BacklogAges `json:"-"`
	// FailedUnknown reports that QuickStatus has no count of the failed rows yet.
	FailedUnknown bool `json:"-"`
}

// BacklogAges has the details of DestinationStatus.OldestPending.
type BacklogAges struct {
	// ByType has the highest age among the examined events of each type.
	ByType map[string]time.Duration
	// Unexamined is the age of the first event that was not examined, or 0.
	Unexamined time.Duration
	// FirstPublishing is the Entry.WaitingSince of the oldest event that is being sent, or zero.
	FirstPublishing time.Time
}

// ReasonUnmappedStatus is the Entry.Reason of a row whose status in an adopted
// table corresponds to no State.
const ReasonUnmappedStatus = "its status is a word that is not mapped"

// Values of Entry.Reason for the rows of an adopted table.
const (
	// ReasonWhere is the reason of an unsent row that does not meet the mapping's
	// condition. Its State is Unchanged.
	ReasonWhere = "it does not meet the condition in where"
	// ReasonExpired is the reason of an unsent row whose deadline has passed. Its
	// State is Unchanged.
	ReasonExpired = "expired"
	// ReasonMinAge is the reason of a row that is Scheduled because it is too young.
	ReasonMinAge = "younger than min_age"
	// ReasonClaimNeverExpires is the reason of a claimed row that no running relay owns and
	// that none will release. Only Inspector.Show sets it.
	ReasonClaimNeverExpires = "its claim cannot expire"
)

// ReasonBeforeStart is the Entry.Reason of an Excluded event.
const ReasonBeforeStart = "written before the destination started"

// LeaseStatus shows who has which lanes.
type LeaseStatus struct {
	ID      int64         `json:"id"`
	Lanes   LaneSet       `json:"-"`
	Count   int           `json:"lanes"`
	Owner   string        `json:"owner,omitempty"` // "" = free
	Epoch   int64         `json:"epoch"`
	Expires time.Duration `json:"expires_ns"` // 0 or negative: expired, free to be taken
	// Gone: the owner's connection has ended, and nobody has taken the lease
	// over yet. Never set where that cannot be told.
	Gone bool `json:"gone,omitempty"`
}

// Held reports whether somebody who lives has the lease.
func (l LeaseStatus) Held() bool { return l.Owner != "" && l.Expires > 0 && !l.Gone }

// Unheld are the lanes of those leases that nobody who lives has.
func Unheld(leases []LeaseStatus) LaneSet {
	var out LaneSet
	for _, l := range leases {
		if !l.Held() {
			out |= l.Lanes
		}
	}
	return out
}

// RelayStatus shows a relay that has joined and not left.
type RelayStatus struct {
	Name string        `json:"name"`
	Seen time.Duration `json:"seen_ns"` // since its last sign of life
	// Gone: it ended without leaving, or was not heard of for as long as a
	// lease lives.
	Gone bool `json:"gone,omitempty"`
}

// ListParams select events; zero values mean any.
type ListParams struct {
	Destination string
	State       State // exactly this one: Pending without Waiting and Scheduled
	Key         string
	Type        string
	AfterRow    string // page behind this row id
	Limit       int    // 0: 50; at most 1000
}

// Page is one page of a list.
type Page struct {
	Entries []Entry
	Next    string // AfterRow of the next page; "" at the end
}

// Entry is how one event stands with one destination.
type Entry struct {
	Destination string
	Row         string
	EventID     string
	Type        string
	AggregateType,
	AggregateID string
	Key       string
	Unordered bool
	State     State
	// Reason says why a pending one waits: "new", "retry", "due later",
	// "held behind ROW". For an excluded event it is ReasonBeforeStart.
	Reason    string
	Attempts  int
	Class     string
	Message   string
	CreatedAt time.Time
	// LastFailure is when the last attempt failed; zero: never.
	LastFailure time.Time
	// DueIn is how long until the next attempt; 0: now or none.
	DueIn time.Duration
	// Interrupted reports that a relay stopped while it had claimed the event, and that no
	// outcome has been recorded since. The event may have been sent.
	Interrupted bool `json:"-"`
	// Delivery is set by package ops, not by stores. It is empty for an unfinished
	// event about which nothing is recorded yet.
	Delivery Delivery
	// ConfirmedBy is the relay that recorded the last confirmation, if known. It is also set by package ops.
	ConfirmedBy string
	// Retried reports that a confirmed event also has the record of another outcome. Package ops sets it.
	Retried bool `json:"-"`
	// ClaimedBy is the claimed_by column of an event in an adopted table. A task has it in Task.
	ClaimedBy string
	// Task is nil for an event.
	Task *TaskDetails
	// ReplayedAt is when a replay last released the event, or zero. It need only be set while the event awaits delivery.
	ReplayedAt time.Time `json:"-"`
}

// WaitingSince is outrider.Record.WaitingSince for an entry.
func (e Entry) WaitingSince() time.Time {
	r := outrider.Record{CreatedAt: e.CreatedAt, ReplayedAt: e.ReplayedAt}
	return r.WaitingSince()
}

// BlockedBy returns the row ID in the Reason "held behind ROW", or "" for any
// other Reason and for a row ID that is not a number.
func (e Entry) BlockedBy() string {
	row, blocked := strings.CutPrefix(e.Reason, ReasonHeldBehind)
	if !blocked || strings.ContainsFunc(row, func(r rune) bool { return r < '0' || r > '9' }) {
		return ""
	}
	return row
}

// ReasonHeldBehind precedes the blocking row in the Reason of a blocked event.
const ReasonHeldBehind = "held behind "

// Blocker is BlockedBy for row IDs of any type. If earlier events of the key block the event,
// but the store does not know the first of them, row is "" and blocked is true.
func (e Entry) Blocker() (row string, blocked bool) {
	row, blocked = strings.CutPrefix(e.Reason, ReasonHeldBehind)
	if blocked = blocked && e.State == Pending; !blocked || strings.Contains(row, " ") {
		return "", blocked
	}
	return row, true
}

// Detail is one event in full.
type Detail struct {
	Record  outrider.Record
	Entries []Entry // one per destination
	// Gone: the event's row was deleted. Record has no payload then, no
	// aggregate and no headers, and Entries only the destinations that were
	// not simply done with it or yet to come to it.
	Gone bool
}

// Target says which events of a destination an operator means.
type Target struct {
	Destination string // "" = every one
	// One of these:
	ID string // event id or row id
	// Key means the head of this key, and only one that is FAILED and holds the
	// key back: neither one that waits for its next attempt nor one that failed
	// and let the key go on.
	Key string
	// Rows are row ids, at most MaxRows, and mean what has FAILED of them, not
	// what waits: of two who act on the same rows, one changes each event. They
	// are changed in one transaction. One that is no row id means nothing.
	Rows []string

	// Scheduled extends ID to an event whose AvailableAt is in the future. Retry makes
	// it due, and Skip discards it. A store need not support this, and can leave an
	// event unchanged that no relay has read yet.
	Scheduled bool

	// KeepAttempts makes Retry keep the count of a waiting task in an adopted table, as it does elsewhere.
	KeepAttempts bool

	// AsPublished lets Skip write the status of a delivered row to an adopted table whose mapping has
	// no value for a discarded one. Without it, Skip fails for such a table.
	AsPublished bool
}

// MaxRows is how many rows a Target may have: so many are locked at once.
const MaxRows = 1000

// Check reports a target that does not say what it means, for drivers.
func (t Target) Check() error {
	meant := 0
	for _, given := range []bool{t.ID != "", t.Key != "", t.Rows != nil} {
		if given {
			meant++
		}
	}
	switch {
	case meant != 1:
		return errors.New("specify exactly one of an event id, a key or a list of rows")
	case len(t.Rows) > MaxRows:
		return fmt.Errorf("too many rows in one request: %d; the maximum is %d", len(t.Rows), MaxRows)
	}
	return nil
}

// RowIDs are Rows as the numbers they are in databases.
func (t Target) RowIDs() []int64 {
	out := make([]int64, 0, len(t.Rows))
	for _, r := range t.Rows {
		if id, err := strconv.ParseInt(r, 10, 64); err == nil {
			out = append(out, id)
		}
	}
	return out
}

// RebaseReport says what Rebase found.
type RebaseReport struct {
	From, To string // cluster identities
	Pending  map[string]int64
	Changed  bool
}
