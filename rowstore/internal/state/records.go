package state

import (
	"strings"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// record is a row of {exceptions} as it is stored. The table holds several kinds of records, which
// this file encodes and decodes. Other releases read the same rows, so the encodings must not change.
//
//	Kind              Source               event_key         waited
//	DeliveryState     TABLE                ordering key      time spent waiting
//	- refused outcome TABLE                ordering key      delay, or a code for the state
//	- refused success TABLE                result            a code
//	flagRecord        flags of TABLE       stored event ID
//	troubleRecord     troubles of TABLE    worker and type   the claim whose slot is free
//	DeletionCount     deletions of TABLE                     number of rows
type record struct {
	rowID                            mapping.SortKey
	eventKey, state, class, message  string
	live, holds, slow, again         bool
	lane, attempts, starts, together int
	dueAt, waited, lastFailed        int64
}

func (x *DeliveryState) encode() record {
	r := record{rowID: x.Key, eventKey: x.EventKey, state: x.State, class: x.Class, message: x.Message,
		live: x.Live, holds: x.BlocksKey, slow: x.Slow, again: x.Redeliver,
		lane: x.Lane, attempts: x.Attempts, starts: x.Starts, together: x.RecoveryBatch,
		dueAt: x.Due, waited: x.Waited, lastFailed: x.LastFailure}
	switch {
	case !x.Isolated():
	case x.refusedResult != "": // such a row blocks no key, and no other column is long enough
		r.waited, r.eventKey = codeResult, x.refusedResult
	case x.refused != nil:
		r.waited = x.refused.code()
	}
	return r
}

func decodeState(r record) *DeliveryState {
	x := &DeliveryState{Key: r.rowID, EventKey: r.eventKey, State: r.state, Class: r.class, Message: r.message,
		Live: r.live, BlocksKey: r.holds, Slow: r.slow, Redeliver: r.again,
		Lane: r.lane, Attempts: r.attempts, Starts: r.starts, RecoveryBatch: r.together,
		Due: r.dueAt, LastFailure: r.lastFailed}
	switch {
	case !x.Isolated():
		x.Waited = r.waited
	case r.waited == codeResult:
		x.refusedResult, x.EventKey = r.eventKey, ""
	case r.waited != 0:
		x.refused = decodeRefused(r)
	}
	return x
}

// refusedOutcome is an outcome other than a success, which the database has refused to write to its row.
type refusedOutcome struct {
	state          store.State
	delay          int64  // of store.Waiting, in microseconds from DeliveryState.LastFailure
	class, message string // stored in DeliveryState.Message; see withAttemptError
}

// The values of waited for an isolated row. A positive one is the delay of a retry, and 0 means that no outcome is saved.
const (
	codeReleased  = -1
	codeFailed    = -2
	codeDiscarded = -3
	codeResult    = -4
)

// hasRefusedOutcome is the condition that an isolated row has a refusedOutcome.
const hasRefusedOutcome = `waited <> 0 and class = '` + ClassUpdateRejected + `'`

const attemptSeparator = "; the last attempt failed with: "

// withAttemptError returns the message of an isolated row whose outcome has an error.
func withAttemptError(rejection, class, message string) string {
	return rejection[:min(len(rejection), store.MaxMessage/2)] + attemptSeparator + class + ": " + message
}

func (o *refusedOutcome) code() int64 {
	switch o.state {
	case store.Waiting:
		return max(1, o.delay)
	case store.Failed:
		return codeFailed
	case store.Discarded:
		return codeDiscarded
	default:
		return codeReleased
	}
}

func decodeRefused(r record) *refusedOutcome {
	o := &refusedOutcome{}
	_, attemptError, _ := strings.Cut(r.message, attemptSeparator)
	o.class, o.message, _ = strings.Cut(attemptError, ": ")
	switch r.waited {
	case codeReleased:
		o.state = store.Pending
	case codeFailed:
		o.state = store.Failed
	case codeDiscarded:
		o.state = store.Discarded
	default:
		o.state, o.delay = store.Waiting, r.waited
	}
	return o
}

// flagRecord is a record of Flags.
type flagRecord struct {
	key                 mapping.SortKey
	reason              string // such as flagOverridden
	eventID             string // as it is stored in the row, whose ID can be reused
	revision, confirmed int    // see Row
	replayedAt          int64  // in microseconds since 1970, or 0
}

// The columns of a flagRecord, for statements that change only some.
const (
	columnReason     = `state`
	columnEventID    = `event_key`
	columnRevision   = `attempts`
	columnConfirmed  = `starts`
	columnReplayedAt = `last_failed`
)

func (f *flagRecord) encode() record {
	return record{rowID: f.key, state: f.reason, eventKey: f.eventID, attempts: f.revision, starts: f.confirmed, lastFailed: f.replayedAt}
}

func decodeFlag(r record) *flagRecord {
	return &flagRecord{key: r.rowID, reason: r.state, eventID: r.eventKey, revision: r.attempts, confirmed: r.starts, replayedAt: r.lastFailed}
}

// troubleRecord is a record of Troubles.
type troubleRecord struct {
	key                       mapping.SortKey
	kind                      store.TroubleKind
	worker, taskType, message string
	since, expires            int64 // in microseconds since 1970
	freedFence                int64 // see Trouble.Fence
}

// The columns of a troubleRecord by which queries select and sort.
const columnSince, columnExpires, columnFreedFence = `last_failed`, `due_at`, `waited`

func (x *troubleRecord) encode() record {
	return record{rowID: x.key, class: string(x.kind), eventKey: x.worker + "\n" + x.taskType, message: x.message, lastFailed: x.since, dueAt: x.expires, waited: x.freedFence}
}

func decodeTrouble(r record) *troubleRecord {
	worker, taskType, _ := strings.Cut(r.eventKey, "\n")
	return &troubleRecord{key: r.rowID, kind: store.TroubleKind(r.class), worker: worker, taskType: taskType, message: r.message, since: r.lastFailed, expires: r.dueAt, freedFence: r.waited}
}

// deletionsKey is the row_id of a DeletionCount.
const deletionsKey mapping.SortKey = "count"

// The columns of a DeletionCount.
const columnDeletions, columnFirstDeletion, columnLastDeletion = `waited`, `due_at`, `last_failed`

func (c DeletionCount) encode() record {
	return record{rowID: deletionsKey, waited: c.Rows, dueAt: c.First, lastFailed: c.Last}
}
