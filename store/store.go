// Package store defines what relays, task workers and package ops require of a database, and the
// types that they exchange with it.
//
// Do not implement its interfaces. They are exported so that an application can pass a store of
// pgstore, mystore, sqlitestore or memstore to other packages, and any release can add or change
// their methods. To extend Outrider, implement a sink.Sink or an ops.Archive instead.
//
// Two kinds of driver serve the same interface. A stream never writes to an
// event's row: it keeps a position per lease and a small table of exceptions.
// A row store keeps the state in the event's row. Callers see no difference:
// they speak of claims and outcomes.
//
// Instants that decide anything come from the database's clock; the relay
// gives and gets durations only.
package store

import (
	"context"
	"errors"
	"math/bits"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
)

// ErrFenced says that a lease is not held any more: somebody took it over, or
// gave it up, since it was acquired. Nothing was written. What was in hand
// under it is no longer the caller's.
var ErrFenced = errors.New("the lease is no longer held")

// ErrStaleClaim is returned by Commit if a record of a claim in Start was taken, locked
// or changed by another writer after it was read. Nothing was written. The caller commits
// its settlements without Start, forgets the claims and claims again. Only a claim made
// with ClaimParams.Tentative can be stale.
var ErrStaleClaim = errors.New("the claim's events have changed since they were read")

// Store is one outbox.
type Store interface {
	// Capabilities says what the driver promises; constant over its life.
	Capabilities() Capabilities

	// Join enters a relay. It checks the schema, the cluster and the
	// privileges first (errors carry a hint, see outrider.Hint) and makes the
	// destinations known that are not yet. Each Session is a relay of its own,
	// in the same process too.
	Join(ctx context.Context, p JoinParams) (Session, error)

	// Close gives up connections. Called once, after all sessions have left.
	Close() error
}

// Capabilities are a driver's promises. storetest tests each both ways.
type Capabilities struct {
	// FanOut: every destination gets every event. Without it the store
	// serves one destination.
	FanOut bool
	// Sequences: records carry a Sequence. It grows along the records of a
	// key in the order in which their claims are started. A Due record
	// without one is outside its key's order, as one that was delayed or let
	// go of may be: whatever becomes of it, nothing is held back for it, by
	// the store or the relay. With one it is in line, as any other.
	Sequences bool
	// LiveTakeOver: a lease whose owner's connection has ended is taken over
	// after JoinParams.Grace; without it, only when it has expired.
	LiveTakeOver bool
	// Mapped reports that the table is an adopted one or a task table, and not
	// Outrider's own outbox of events. Its name does not show that.
	Mapped bool
}

// JoinParams introduce a relay.
type JoinParams struct {
	// Relay names it to people, such as host and pid. Identity does not rest
	// on it: two relays of one name are two.
	Relay string

	// Destinations to be served. Relays of one store may differ in them, as
	// they do while a deployment adds or removes one.
	Destinations []Destination

	// Again says that the relay has joined before. A destination that is not there
	// has been retired since, and is not made anew.
	Again bool

	// TTL is how long a lease lives without renewal. Needed.
	TTL time.Duration

	// Grace is how long after the end of its owner's connection a lease is
	// taken over, where LiveTakeOver. The owner must have stopped sending
	// within that time. Needed; the same for all relays, since a driver may
	// go by the owner's or by the taker's.
	Grace time.Duration
}

// Destination is what a store has to know of one.
type Destination struct {
	Name string
	// FromNow makes a new destination begin with the next event instead of the oldest stored one.
	// Without FanOut, it applies only to tables whose rows do not record their delivery.
	FromNow bool
	// Match is the relay's match expression, which other relays receive in Renewal.Matches from its
	// first renewal on. It is nil if the relay selects events with a Go function.
	Match *string
}

// Session is one relay's membership. Its methods may be called from many
// goroutines, but for one lease Claim and Commit are called one at a time
// each (a Claim may run beside a Commit).
//
// An error that is neither ErrFenced nor the context's says that the database
// could not be asked; the call may be repeated as it is, and a Commit whose
// answer was lost is then recognised instead of done twice.
type Session interface {
	// Acquire takes leases of a destination that nobody holds, or whose owner
	// is gone, with at most Lanes lanes together; a free lease that is larger
	// is split. Returns those taken, maybe none.
	Acquire(ctx context.Context, p AcquireParams) ([]Lease, error)

	// Renew keeps the given leases from running out: one of which less than
	// two thirds of the TTL are left has all of it again, others may stay as
	// they are. It tells how many relays are alive, and what they serve. It
	// uses a connection of its own, never one of those that carry Claim and
	// Commit. Cheap: meant for several calls per second.
	// Renewal.Shortfall reports a lease that it could not extend.
	//
	// ErrFenced means that the session has ended, as it can when the database
	// server is replaced. The caller then joins again and calls Leave.
	Renew(ctx context.Context, leases []Lease) (Renewal, error)

	// Release gives back a lease, or the lanes of it that are not in keep;
	// for keep == 0 the whole. Nothing of its claims may be on its way any
	// more; those that were not settled are handed out again by whoever has
	// the lanes then, in order and before anything else, and no death is
	// counted. The returned lease is what is left (Lanes 0: nothing).
	Release(ctx context.Context, l Lease, keep LaneSet) (Lease, error)

	// Claim reads what is to be sent next under a lease. It may return a
	// claim without records. Nothing of it may be sent before a Commit that
	// names it in Start has returned nil. A claim that is not to be started
	// is abandoned with Forget. One without records is never started, and
	// forgetting it is optional: what the store has to note of it, such as
	// events that are delayed, it notes by itself.
	//
	// Claims of kind Fresh follow each other: a later one may hold records
	// of a key that has records in hand under an earlier one, later in order.
	// Records of a key that is held back, by a failed, waiting or slow
	// message, are never among them. A Due claim may hold a key's head alone
	// or with some of what is behind it, and never what is behind records of
	// the key that are in hand elsewhere.
	Claim(ctx context.Context, p ClaimParams) (*Claim, error)

	// Commit writes, in one transaction, the outcomes of claims in hand and
	// the start of new ones. Fresh claims are started and first settled in
	// the order in which they were claimed.
	Commit(ctx context.Context, p CommitParams) error

	// Forget abandons a claim that was never started, and every Fresh claim
	// of its lease behind it, which must not have been started either.
	Forget(c *Claim)

	// Leave ends the membership; leases that are still held are given up as
	// after a death.
	Leave(ctx context.Context) error
}

// Lease is the right to send the events of some lanes to one destination, until
// it expires or is fenced off.
type Lease struct {
	ID          int64
	Destination string
	Lanes       LaneSet
	// Epoch fences: it grows each time the lease changes hands.
	Epoch int64
}

// AcquireParams bound an Acquire.
type AcquireParams struct {
	Destination string
	Lanes       int
}

// Renewal answers Renew.
type Renewal struct {
	// Lost are the ids of those leases that are held no more.
	Lost []int64
	// Relays is how many relays are alive, this one included.
	Relays int
	// Serving is how many of them have joined for each destination of this
	// session's own, this one included. A destination's lanes are shared out
	// among those, and among nobody else.
	Serving map[string]int
	// Matches are those of the other relays whose TTL has not passed, in any order. They include
	// a relay that is disconnected, because it may be reconnecting.
	Matches []RelayMatch
	// Shortfall is 0 unless a lease could not be extended because it was locked. It is then the
	// time by which the first lease to expire falls short of two thirds of the TTL.
	Shortfall time.Duration
}

// RelayMatch is the Destination.Match of another relay.
type RelayMatch struct {
	Destination string
	Match       string
	// Serving reports that Renewal.Serving counts that relay.
	Serving bool
}

// Alone is the Renewal of a relay that is the only one. Drivers begin with it.
func (p JoinParams) Alone() Renewal {
	r := Renewal{Relays: 1, Serving: map[string]int{}}
	for _, d := range p.Destinations {
		r.Serving[d.Name] = 1
	}
	return r
}

// Count adds another living relay, and the destinations that it has joined for.
func (r *Renewal) Count(destinations []string) {
	r.Relays++
	for name := range r.Serving {
		if slices.Contains(destinations, name) {
			r.Serving[name]++
		}
	}
}

// Names are those of Destinations; not nil.
func (p JoinParams) Names() []string {
	names := make([]string, 0, len(p.Destinations))
	for _, d := range p.Destinations {
		names = append(names, d.Name)
	}
	return names
}

// Kind of a claim.
type Kind uint8

const (
	// Fresh claims hold events that come up for the first time, and after a
	// take-over those that were in hand when the former owner ended.
	Fresh Kind = iota
	// Due claims hold exceptions whose time has come: retries, delayed
	// events, and the successors of a key that was held back.
	Due
)

// ClaimParams bound a claim.
type ClaimParams struct {
	Lease Lease
	Kind  Kind

	// MaxRecords and MaxBytes (of Record.Size) bound it. One record is handed
	// out however large it is.
	MaxRecords int
	MaxBytes   int

	// KeyShare is how many records of one key it holds at most: what a
	// burst of one key has beyond it is held back and comes as Due claims, so
	// that it delays nobody else. 0: no limit.
	KeyShare int

	// MaxExceptions is from how many exceptions of the lease on a Fresh claim
	// stays empty. 0: no limit. An event that waits for another try or is slow
	// counts, and a held key may count beside it; a driver may bear a few times
	// as many held keys. What waits for its time alone (scheduled) or for
	// somebody (failed, without a key that it holds) does not count: reading
	// nothing would make them no fewer. It is judged anew for each claim, so
	// that a lease goes on however they have ended.
	MaxExceptions int

	// OrderSkip reports that the destination has order: skip. A row of an adopted
	// table that has an unmapped status then never blocks its key.
	OrderSkip bool

	// Tentative reports that the caller handles ErrStaleClaim. The store may then postpone
	// reserving the records of a Fresh claim until the Commit that starts it.
	Tentative bool
}

// Claim is a number of records handed out together.
type Claim struct {
	Lease   Lease
	Kind    Kind
	Records []outrider.Record // in the order to be sent

	// Exclusive is set while events that were in flight at a crash are sent again. Until its first
	// settlement, the lease has nothing else in flight, except for the slow records of such claims.
	Exclusive bool

	// Alone extends Exclusive to the whole process. A crash before its first settlement
	// counts against its one record, and against no other.
	Alone bool

	// Redelivery: records may have been delivered before.
	Redelivery bool
	// Untried has the rows for which Redelivery would be false if they were claimed alone.
	// It is optional; see MarkUntried.
	Untried map[string]bool

	// More says that it is worth claiming this kind again at once. It is not
	// false while more could be handed out, and not true for ever while
	// nothing can.
	More bool

	// NextDue is, in a Due claim, when the next exception falls due that has
	// not yet; 0: none is known. A Fresh claim sets it that passed over
	// records which Due claims may hold as soon as it is settled, as what a
	// key has beyond its share: those are asked for then.
	NextDue time.Duration

	// Waits says that something could be handed out but for what the lease
	// has in hand, or but for its exceptions: it is worth claiming this kind
	// again once some of that is settled.
	Waits bool

	// AtLimit reports that a Fresh claim has no new events because of ClaimParams.MaxExceptions.
	// Only the diagnosis uses it.
	AtLimit bool

	// Steady reports that the lease has caught up, and that the claim is not
	// Exclusive. The relay then reads the next Fresh claim only when it can
	// commit it at once, and uses StreamSession.Advance if the session has it.
	Steady bool

	// Costly reports that a Fresh claim has searched many events that it cannot send, and
	// that the store's Watcher misses few others. An idle relay then polls less often.
	Costly bool

	// Driver is the driver's own.
	Driver any
}

// MarkUntried adds a row of a Due claim to Untried. Only such claims mix retries with other records.
func (c *Claim) MarkUntried(row string) {
	if c.Kind != Due {
		return
	}
	if c.Untried == nil {
		c.Untried = map[string]bool{}
	}
	c.Untried[row] = true
}

// State is where an event stands with a destination.
type State uint8

const (
	// Unchanged, in an outcome: nothing to say of this record now.
	Unchanged State = iota
	// Pending: not sent yet. In an outcome: it was not sent, and stays behind
	// the one that holds its key back; at most what a relay gives back.
	Pending
	// InHand (shown as PUBLISHING): sent, and its end is not known yet. In a
	// claim's first settlement it sets a slow record apart from the rest,
	// which holds its key back; a later settlement of the same claim ends it.
	InHand
	// Published: the destination confirmed it, or its rules do not want it.
	// Entry.Delivery distinguishes the two.
	Published
	// Waiting: to be tried again after Outcome.Due.
	Waiting
	// Scheduled: not to be sent yet, its AvailableAt is to come.
	Scheduled
	// Failed: given up; a person has to look.
	Failed
	// Discarded by an operator.
	Discarded
	// Excluded: not sent, because the event is older than the destination's
	// start position. An Inspector reports it; it is never an outcome.
	Excluded
)

// String is the state's name as people see it.
func (s State) String() string {
	switch s {
	case Pending, Waiting, Scheduled:
		return "PENDING"
	case InHand:
		return "PUBLISHING"
	case Published:
		return "PUBLISHED"
	case Failed:
		return "FAILED"
	case Discarded:
		return "DISCARDED"
	case Excluded:
		return "EXCLUDED"
	default:
		return "UNCHANGED"
	}
}

// Outcome is what became of one record of a claim.
type Outcome struct {
	State State

	// For Waiting and Failed.
	Attempts int           // the new count
	Waited   time.Duration // the new Record.Waited; kept to the microsecond
	Due      time.Duration // Waiting: from now
	Class    string        // sink.Class of the failure
	Message  string        // evidence; any bytes, kept as text of MaxMessage bytes at most

	// Free, with Failed, lets the key go on without this record.
	Free bool

	// Filtered, with Published, reports that the destination's rules rejected the
	// record, so that it was not sent.
	Filtered bool
	// Attempted describes a record that was not confirmed. It is DeliveryUnknown if
	// an attempt may have arrived, DeliveryNone if the record's first attempts did
	// not, DeliveryNotRecorded if it was filtered out but may have had attempts
	// under earlier claims, and otherwise empty. A SQLStore stores it.
	Attempted Delivery

	// Hold, for a task, is how long no worker may claim another of its type. It applies
	// only with TaskFeatures.SharedHolds.
	Hold time.Duration
	// GroupHold is the same for the tasks of its type and group.
	GroupHold time.Duration

	// Deferred, for a waiting task, reports that the run has used no attempt. Due then applies even
	// if it is shorter than the retry delay, and 0 means that delay. A store can replace Class with its own.
	Deferred bool
	// Snoozed, with Deferred and without Class, reports that the handler has snoozed the task. Message is not an error.
	Snoozed bool

	// Interrupted, for a task, reports that a shutdown has ended the run. That uses no attempt,
	// and the retry delay does not apply.
	Interrupted bool
	// Unanswered, for a task, reports that the run has ended without the answer of its handler, which may still be running.
	Unanswered bool
	// KeepSlot, if positive, reports that a handler of the task may still be running. If that run was
	// interrupted, the task keeps its slot under TypeParams.GroupLimit and Concurrency: it stays claimed, and is soon
	// claimed again. Once outcomes without Interrupted have done so for this long, it loses the slot.
	KeepSlot time.Duration
	// Unstarted, for a task, reports that the claim has started no handler. A store can then
	// return its share of TypeParams.Rates and GroupEvery.
	Unstarted bool
	// Cost, for a task, is what its handler has reported with task.ReportCost or the header Outrider-Cost. Stores ignore it.
	Cost float64

	// OnFailed is set for a task that has failed, if its type has a failure handler.
	OnFailed *FailureRequest
}

// MaxMessage is how much of an error's text is kept.
const MaxMessage = 1000

// Settlement gives the outcomes of a claim in hand.
//
// The first settlement of a claim has an outcome for every record; those that
// are InHand are ended by later ones, in which all others are Unchanged. In a
// key's records, what follows the first one that is not Published, Scheduled
// or Failed with Free is Pending, in the claims behind it too. Records outside
// their key's order, see Capabilities.Sequences, have no part in this.
type Settlement struct {
	Claim    *Claim
	Outcomes []Outcome // one per record, same order
	Receipts []string  // where it went, compacted; for the journal
}

// CommitParams are what one Commit writes.
type CommitParams struct {
	Lease  Lease
	Settle []Settlement
	Start  []*Claim
	// Unsent has the records that an earlier commit settled as Pending with DeliveryUnknown, only because
	// the sink still had them, and that cannot have arrived according to their results. A SQLStore
	// withdraws that one record of each. Other stores ignore it.
	Unsent []*outrider.Record
}

// Watcher is a Store that can tell when something new may have been committed.
type Watcher interface {
	// Watch calls notify after each commit that may have brought an event,
	// soon, and at other times too, until ctx ends; it returns ctx's error.
	// Events that were there before it began are told of once it has.
	// notify does not block. A hint: it can be late or missing while the
	// database is away, so the relay polls behind it.
	Watch(ctx context.Context, notify func()) error
}

// Maintainer is a Store with work to be done by some relay now and then, such
// as making partitions ahead.
type Maintainer interface {
	// Maintain does what is due. Safe beside other relays doing the same. An
	// error says what will go wrong if nobody acts, with a hint.
	Maintain(ctx context.Context) error
}

// Sweeper is a Session that can look whether events were passed over: are
// behind a position without ever having been handed out. None should ever be;
// this is how a fault of a store, or rows that were written by hand with values
// that only the database gives, come to light.
type Sweeper interface {
	// Sweep looks at a bounded part of what the session's leases have got
	// through since the last call, in a way that shares as little as it can
	// with Claim. Meant to be called seldom.
	Sweep(ctx context.Context) (Swept, error)
}

// Swept is what a sweep found.
type Swept struct {
	Found int      // events passed over
	Rows  []string // the first of them, as DESTINATION ROW
}

// Add notes one.
func (s *Swept) Add(destination, row string) {
	s.Found++
	if len(s.Rows) < 10 {
		s.Rows = append(s.Rows, destination+" "+row)
	}
}

// Merger is a Session that can join leases, so that a relay that took some over
// does not read the same table once for each.
type Merger interface {
	// Merge joins lease b into a, of the same destination, both held and with
	// nothing in hand. It reports false while they do not stand at the same
	// place: it then marks a place ahead of both at which their Fresh claims
	// stop (empty, More false), and is to be called again once both have got
	// there and are settled. Forgotten when the session ends.
	Merge(ctx context.Context, a, b Lease) (Lease, bool, error)
}

// LaneSet is a set of lanes, a bit each.
type LaneSet uint64

// AllLanes holds every lane.
const AllLanes = ^LaneSet(0)

// Has reports whether the lane is in the set.
func (s LaneSet) Has(lane int) bool { return s>>uint(lane)&1 == 1 }

// Len is the number of lanes in the set.
func (s LaneSet) Len() int { return bits.OnesCount64(uint64(s)) }

// First is the set's n lowest lanes.
func (s LaneSet) First(n int) LaneSet {
	var out LaneSet
	for ; n > 0 && s != 0; n-- {
		low := s & -s
		out |= low
		s &^= low
	}
	return out
}
