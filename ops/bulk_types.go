package ops

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Verb is what a bulk operation does to each selected event.
type Verb string

// The verbs. Edit and reroute are a redrive with a different payload or target.
const (
	VerbRedrive Verb = "redrive" // deliver FAILED events, with a new attempt budget
	VerbDiscard Verb = "discard" // make FAILED events DISCARDED
	VerbRestore Verb = "restore" // make DISCARDED events FAILED again
	VerbReplay  Verb = "replay"  // deliver published, excluded or archived events
	VerbEdit    Verb = "edit"
	VerbReroute Verb = "reroute"
)

// OperationState is the stage of an operation.
type OperationState string

// The states of an operation.
const (
	OperationPreviewed        OperationState = "previewed"
	OperationAwaitingApproval OperationState = "awaiting_approval"
	OperationCanary           OperationState = "canary"
	OperationRunning          OperationState = "running"
	OperationPaused           OperationState = "paused"
	OperationDone             OperationState = "done"
	OperationCanceled         OperationState = "canceled"
)

// Runnable reports whether a Runner works on an operation in this state.
func (s OperationState) Runnable() bool { return s == OperationCanary || s == OperationRunning }

// Finished reports whether the state is final.
func (s OperationState) Finished() bool { return s == OperationDone || s == OperationCanceled }

// OperationResult summarizes the items of an operation that is done.
type OperationResult string

// The results of an operation.
const (
	ResultSucceeded OperationResult = "succeeded" // every item succeeded
	ResultPartial   OperationResult = "partial"   // neither of the others
	ResultFailed    OperationResult = "failed"    // an item failed, and none succeeded
)

// PreviewRequest selects the events of an operation. All conditions must hold.
type PreviewRequest struct {
	Verb Verb `json:"verb"`
	// Where is a filter expression. The verb implies the state, unless it names one.
	Where       string `json:"where,omitempty"`
	Destination string `json:"destination,omitempty"`
	// IDs are event IDs or row IDs.
	IDs []string `json:"ids,omitempty"`
	// All is required if there is no Where, IDs or Archives. A replay also requires
	// it if Where tests only the state and destination.
	All bool `json:"all,omitempty"`
	// FromArchive replays archived events to Destination. Archives names the
	// archives to read, and implies FromArchive. Default: all archives.
	FromArchive bool     `json:"from_archive,omitempty"`
	Archives    []string `json:"archives,omitempty"`
	// Payload is the new payload for VerbEdit, which selects exactly one event.
	Payload []byte `json:"payload,omitempty"`
	// Target is the new topic, subject or routing key for VerbReroute.
	Target string `json:"target,omitempty"`
	// Validate makes the events that do not pass schema validation ineligible.
	Validate bool `json:"validate,omitempty"`
	// AsPublished is ChangeRequest.AsPublished for VerbDiscard.
	AsPublished bool `json:"as_published,omitempty"`
	// Rate is the default for StartRequest.Rate, and the basis of the estimate.
	Rate float64 `json:"rate,omitempty"`

	// limit, unless 0, ends the search of the table once about this many events are eligible.
	limit int64
	// blocked has keys to leave out on a stream, which blocks no replayed event by itself.
	blocked blockedKeys
}

// Preview describes what an operation would change.
type Preview struct {
	// Token starts the operation until ExpiresAt. It is also the operation's ID.
	// It is empty if no event is eligible.
	Token     string    `json:"token,omitempty"`
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	Verb      Verb      `json:"verb"`
	Selection
	Rate             float64 `json:"rate"`
	EstimatedSeconds float64 `json:"estimated_seconds"`
	NeedsApproval    bool    `json:"needs_approval"`
	// RecentEvents is what the actor has requested without approval in the ApprovalWindow.
	// It counts toward OperationPolicy.ApprovalAbove, and is 0 without that threshold.
	RecentEvents int64 `json:"recent_events,omitempty"`
	// Unmatched describes the first 1,000 of PreviewRequest.IDs that select nothing.
	Unmatched []UnmatchedID `json:"unmatched,omitempty"`
	// Conflicts are the IDs of unfinished operations that prevent the start.
	Conflicts []string `json:"conflicts,omitempty"`
	// Samples are the first five eligible events.
	Samples []PreviewSample `json:"samples,omitempty"`
}

// UnmatchedID is an element of PreviewRequest.IDs that selects no event.
type UnmatchedID struct {
	// ID is shortened to 255 characters.
	ID string `json:"id"`
	// Reason is also the name of a Tally in Selection.Ineligible.
	Reason string `json:"reason"`
	// Line is the line of the file with the IDs. Only the command line sets it.
	Line int `json:"line,omitempty"`
}

// Selection summarizes a frozen set. An event counts once for each destination.
type Selection struct {
	Where       string   `json:"where,omitempty"`
	Target      string   `json:"target,omitempty"`
	FromArchive bool     `json:"from_archive,omitempty"`
	Archives    []string `json:"archives,omitempty"`
	// MatchingArchives names the archives with a matching event, eligible or not, oldest first.
	MatchingArchives []string `json:"matching_archives,omitempty"`
	// UnrecordedArchives are those of MatchingArchives that this database has not recorded. Another one may have written them.
	UnrecordedArchives []string `json:"unrecorded_archives,omitempty"`
	// InTable reports that the filter of a replay from the archive also matches events in the table.
	InTable bool `json:"in_table,omitempty"`
	// InArchives reports that the filter of a replay from the table could also match archived events.
	InArchives bool `json:"in_archives,omitempty"`
	// RemovedUntil is set if the filter of a replay could match events that cleanup has deleted without
	// an archive, or whose archive has been removed. None of them was created after this time.
	RemovedUntil time.Time `json:"removed_until,omitzero"`
	// ArchivesExpiredBefore is set if the filter could match events of expired or forgotten archives, which were written before this time.
	ArchivesExpiredBefore time.Time `json:"archives_expired_before,omitzero"`
	// MissingPrivilege describes a privilege that the operation needs, and that the role of the preview lacks.
	MissingPrivilege string `json:"missing_privilege,omitempty"`
	// PayloadSHA256 identifies the new payload of an edit.
	PayloadSHA256 string `json:"payload_sha256,omitempty"`
	// Writes describes what a discard changes in an adopted table.
	Writes string `json:"writes,omitempty"`
	// ByID reports that tasks were selected by their IDs. A redrive then includes those whose unique keys newer tasks have taken.
	ByID bool `json:"by_id,omitempty"`
	// Queued reports that the selection has scheduled events, or tasks that have not failed. A redrive
	// runs them now, and a discard cancels them. Effect describes that.
	Queued bool   `json:"queued,omitempty"`
	Effect string `json:"effect,omitempty"`
	// Running reports that a discard also requests the cancellation of running tasks. Their items are
	// released until their handlers have ended.
	Running bool `json:"running,omitempty"`
	// Unstarted reports that no relay or worker has served the table yet. While that is so, an item
	// succeeds when its event is pending. Effect describes that.
	Unstarted bool `json:"unstarted,omitempty"`
	// InInbox counts, by consumer name, the events of a replay that the inbox in this database has. Inbox describes
	// what an inbox does to them, or that this is unknown. Both are from the preview, and then from the start.
	InInbox []Tally `json:"in_inbox,omitempty"`
	Inbox   string  `json:"inbox,omitempty"`
	// Order describes how the operation affects the other events of its keys.
	Order string `json:"order,omitempty"`
	// Unblocks counts the pending events that wait behind the selected ones. Overtaken counts the
	// selected events whose key has a newer, delivered event that is not selected. An estimate is a lower bound.
	Unblocks  store.Count `json:"unblocks,omitzero"`
	Overtaken store.Count `json:"overtaken,omitzero"`

	// Events is the number of eligible events. Ineligible counts the others by reason.
	Events        int64   `json:"events"`
	Ineligible    []Tally `json:"ineligible,omitempty"`
	Keys          int64   `json:"keys"`
	ByDestination []Tally `json:"by_destination,omitempty"`
	ByType        []Tally `json:"by_type,omitempty"`
	ByClass       []Tally `json:"by_class,omitempty"`
	// ByDelivery counts the events by their Event.Delivery at the time of the preview.
	ByDelivery []Tally `json:"by_delivery,omitempty"`
	// ByVerdict counts them by Resend.Verdict. Warnings counts by Resend.Text those that a
	// receiver has or may have. Both are empty for discard and restore.
	ByVerdict []Tally `json:"by_verdict,omitempty"`
	Warnings  []Tally `json:"warnings,omitempty"`

	FromRow string    `json:"from_row,omitempty"`
	ToRow   string    `json:"to_row,omitempty"`
	Oldest  time.Time `json:"oldest,omitzero"`
	Newest  time.Time `json:"newest,omitzero"`
}

// Tally is the size of a group of events. Lists have the largest group first.
type Tally struct {
	Name   string `json:"name"`
	Events int64  `json:"events"`
}

// PreviewSample is an eligible event. Its payload is always masked.
type PreviewSample struct {
	Row         string    `json:"row"`
	EventID     string    `json:"event_id"`
	Destination string    `json:"destination"`
	Type        string    `json:"type"`
	Key         string    `json:"key"`
	CreatedAt   time.Time `json:"created_at"`
	Error       string    `json:"error,omitempty"`
	Payload     string    `json:"payload,omitempty"`
	// OriginRow is the row of an adopted table of which the event is a copy.
	OriginRow string `json:"origin_row,omitempty"`
	// UniqueKey is that of a task. Key is the ordering key of an event.
	UniqueKey string `json:"unique_key,omitempty"`
}

// StartRequest starts a previewed operation.
type StartRequest struct {
	Token string `json:"token"`
	// Verb, if set, must be the verb of the preview.
	Verb Verb `json:"verb,omitempty"`
	// Reason is required.
	Reason string `json:"reason"`
	Ticket string `json:"ticket,omitempty"`
	// Rate is in events per second for each destination. 0: that of the preview.
	Rate float64 `json:"rate,omitempty"`
	// Canary and MaxFailureShare override those of the OperationPolicy, unless 0.
	Canary          int     `json:"canary,omitempty"`
	MaxFailureShare float64 `json:"max_failure_share,omitempty"`

	// catchUp marks a replay of the events that a listener has missed.
	catchUp bool
}

// Operation is the state of a bulk operation.
type Operation struct {
	ID    string         `json:"id"`
	Table string         `json:"table"`
	Verb  Verb           `json:"verb"`
	State OperationState `json:"state"`
	// Result is set when State is OperationDone: "succeeded", "partial" or "failed".
	Result OperationResult `json:"result,omitempty"`
	Selection
	Progress OperationProgress `json:"progress"`

	Reason          string  `json:"reason,omitempty"`
	Ticket          string  `json:"ticket,omitempty"`
	Rate            float64 `json:"rate"`
	Canary          int     `json:"canary"`
	MaxFailureShare float64 `json:"max_failure_share"`

	PreviewedBy string `json:"previewed_by"`
	RequestedBy string `json:"requested_by,omitempty"`
	ApprovedBy  string `json:"approved_by,omitempty"`
	// StoppedBy and StopReason describe a pause or cancellation. StoppedBy is empty
	// for an automatic pause.
	StoppedBy  string `json:"stopped_by,omitempty"`
	StopReason string `json:"stop_reason,omitempty"`
	// Runner is the process that is running the operation, if any.
	Runner string `json:"runner,omitempty"`

	CreatedAt  time.Time `json:"created_at"`
	StartedAt  time.Time `json:"started_at,omitzero"`
	FinishedAt time.Time `json:"finished_at,omitzero"`
}

// Status is the State, or the Result of an operation that is done but has not succeeded.
func (o Operation) Status() string {
	if o.Result == "" || o.Result == ResultSucceeded {
		return string(o.State)
	}
	return string(o.Result)
}

// OperationProgress counts items by state. The sum is Selection.Events.
type OperationProgress struct {
	Queued    int64 `json:"queued"`
	Released  int64 `json:"released"`
	Succeeded int64 `json:"succeeded"`
	Failed    int64 `json:"failed"`
	Skipped   int64 `json:"skipped"`
}

// Remaining returns the number of items without an outcome.
func (p OperationProgress) Remaining() int64 { return p.Queued + p.Released }

// OperationRequest names an operation.
type OperationRequest struct {
	ID string `json:"id"`
	// Reason is recorded with a change. It is optional.
	Reason string `json:"reason,omitempty"`
	// Rate, if not 0, is the new rate for ResumeOperation.
	Rate float64 `json:"rate,omitempty"`
}

// ListOperationsRequest selects started operations.
type ListOperationsRequest struct {
	State      OperationState `json:"state,omitempty"`
	Unfinished bool           `json:"unfinished,omitempty"`
	After      string         `json:"after,omitempty"` // Next of the previous page
	Limit      int            `json:"limit,omitempty"` // 0: 50; at most 1000
}

// OperationPage is a page of operations, newest first.
type OperationPage struct {
	Operations []Operation `json:"operations"`
	Next       string      `json:"next,omitempty"`
}

// ItemState is the stage of one event in an operation.
type ItemState string

// The states of an item.
const (
	ItemQueued    ItemState = "queued"   // not changed yet
	ItemReleased  ItemState = "released" // made due, or asked to stop; the outcome is not known yet
	ItemSucceeded ItemState = "succeeded"
	ItemFailed    ItemState = "failed"
	ItemSkipped   ItemState = "skipped" // left unchanged, or finished without a confirmation
)

// OperationItem is one event of an operation, for one destination.
type OperationItem struct {
	Row         string    `json:"row"`
	EventID     string    `json:"event_id"`
	Destination string    `json:"destination"`
	State       ItemState `json:"state"`
	// Detail is the new error of a failed item, the reason for a skipped one, or
	// why the delivery of one that succeeded was not observed.
	Detail string `json:"detail,omitempty"`
	// ReplayCount is the number of operations that have released the event,
	// including this one. It is 0 for discard and restore.
	ReplayCount    int       `json:"replay_count,omitempty"`
	AttemptsBefore int       `json:"attempts_before"`
	ClassBefore    string    `json:"class_before,omitempty"`
	ErrorBefore    string    `json:"error_before,omitempty"`
	FailedAt       time.Time `json:"failed_at,omitzero"` // the time of ErrorBefore
	AppliedAt      time.Time `json:"applied_at,omitzero"`
}

// ItemsRequest selects the items of an operation or preview.
type ItemsRequest struct {
	ID    string    `json:"id"`
	State ItemState `json:"state,omitempty"`
	After string    `json:"after,omitempty"` // Next of the previous page
	Limit int       `json:"limit,omitempty"` // 0: 50; at most 1000
}

// ItemPage is a page of items in the order of their release.
type ItemPage struct {
	Items []OperationItem `json:"items"`
	Next  string          `json:"next,omitempty"`
}

// EventOperation is an operation that changed an event.
type EventOperation struct {
	Operation   string `json:"operation"`
	Verb        Verb   `json:"verb"`
	RequestedBy string `json:"requested_by"`
	ApprovedBy  string `json:"approved_by,omitempty"`
	Reason      string `json:"reason"`
	Target      string `json:"target,omitempty"`
	OperationItem
}

// EditedPayload is the new payload of an edit. It is not masked.
type EditedPayload struct {
	Payload []byte `json:"payload"`
}
