package ops

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// EventsRequest selects a page of events.
type EventsRequest struct {
	// Where is a filter; see docs/reference/filters.md. Empty selects all events.
	Where string `json:"where,omitempty"`
	// Cursor is EventPage.Next or Previous of a request with the same filter and order.
	Cursor string `json:"cursor,omitempty"`
	// Descending lists the highest row ID first.
	Descending bool `json:"descending,omitempty"`
	// ByTime orders by creation time instead of row ID, if the IDs are not integers and an index or the table's size allows it.
	ByTime bool `json:"by_time,omitempty"`
	// Limit is the most rows in the page. Default: 50. Maximum: 1000.
	Limit int `json:"limit,omitempty"`
}

// EventPage is a page of events. A row appears once for each destination.
type EventPage struct {
	Events []Event `json:"events"`
	// Where is the filter in its canonical form.
	Where string `json:"where,omitempty"`
	// Next and Previous are the cursors of the adjacent pages, or empty.
	Next     string `json:"next_cursor,omitempty"`
	Previous string `json:"previous_cursor,omitempty"`
	// Partial reports that the search reached its time limit before the page was
	// full. The cursor continues the search.
	Partial bool `json:"partial,omitempty"`
	// NotByTime reports that ByTime had no effect, and that the order of the row IDs can be random.
	NotByTime bool `json:"not_by_time,omitempty"`
	// ArchiveCommand searches the archive with the same filter. It is set if the table has no match.
	ArchiveCommand string `json:"archive_command,omitempty"`
}

// RowsRequest selects events by exact values, as store.ListParams does.
type RowsRequest struct {
	Destination string `json:"destination,omitempty"`
	State       string `json:"state,omitempty"`
	Key         string `json:"key,omitempty"`
	Type        string `json:"type,omitempty"`
	// After is a row ID.
	After string `json:"after,omitempty"`
	Limit int    `json:"limit,omitempty"`
	// Verbatim returns events as Service.Lookup does. It is not sent to a server.
	Verbatim bool `json:"-"`
}

// EventRequest selects the events with one ID.
type EventRequest struct {
	// ID is an event ID or a row ID.
	ID string `json:"id"`
	// Neighbors is how many rows of the same key to return on each side. Maximum: 50.
	Neighbors int `json:"neighbors,omitempty"`
	// Full returns the whole payload instead of its first PreviewBytes.
	Full bool `json:"full,omitempty"`
	// Mask is applied to the payload and headers. A server sets it, not its client.
	Mask Mask `json:"-"`
}

// EventDetails are the events with one ID. There are several if the ID was enqueued twice.
type EventDetails struct {
	Events []EventDetail `json:"events"`
}

// EventDetail is an event with its content.
type EventDetail struct {
	// Batch is the batch of which a task is a member.
	Batch *Batch `json:"batch,omitempty"`

	Row           string            `json:"row"`
	ID            string            `json:"id"`
	Type          string            `json:"type"`
	AggregateType string            `json:"aggregate_type"`
	AggregateID   string            `json:"aggregate_id"`
	Key           string            `json:"key"`
	Unordered     bool              `json:"unordered,omitempty"`
	Lane          int               `json:"lane"`
	ContentType   string            `json:"content_type"`
	Headers       map[string]string `json:"headers,omitempty"`
	Traceparent   string            `json:"traceparent,omitempty"`
	CreatedAt     time.Time         `json:"created_at"`
	AvailableAt   time.Time         `json:"available_at,omitzero"`
	Payload       Payload           `json:"payload"`
	// OriginRow is the row of an adopted table of which this event is a copy.
	OriginRow string `json:"origin_row,omitempty"`
	// Deleted reports that only the delivery state remains.
	Deleted      bool    `json:"deleted,omitempty"`
	Destinations []Event `json:"destinations"`
	// Resend has the verdict for each destination, by its name.
	Resend map[string]Resend `json:"resend,omitempty"`
	// Before and After are the adjacent events of the same key, in row order.
	Before []Event `json:"before,omitempty"`
	After  []Event `json:"after,omitempty"`
}

// FailuresRequest selects and groups FAILED events.
type FailuresRequest struct {
	// Where is a filter. state:failed is implied.
	Where string `json:"where,omitempty"`
	// By is a comma-separated list of cause, class, type, aggregate, aggregate_type
	// and destination. A cause is a class with a normalized message. Default: cause.
	By string `json:"by,omitempty"`
	// Limit is the most groups. Default: 50. Maximum: 1000.
	Limit int `json:"limit,omitempty"`
}

// FailureReport lists groups of FAILED events, largest first.
type FailureReport struct {
	By     []string       `json:"by"`
	Groups []FailureGroup `json:"groups"`
	// Total counts the events of all groups, including the omitted ones. If it is an
	// estimate, a limit ended the search and all counts are lower bounds.
	Total store.Count `json:"total"`
	// Omitted is the number of groups beyond the limit.
	Omitted int `json:"omitted_groups,omitempty"`
}

// FailureGroup is a set of FAILED events. Each of the fields from Destination to
// Cause is set if it is known to be the same for the whole group.
type FailureGroup struct {
	Destination   string `json:"destination,omitempty"`
	Type          string `json:"type,omitempty"`
	AggregateType string `json:"aggregate_type,omitempty"`
	AggregateID   string `json:"aggregate_id,omitempty"`
	Class         string `json:"class,omitempty"`
	Cause         string `json:"cause,omitempty"`
	// Types has up to four of the group's types, in alphabetical order.
	Types []string `json:"types,omitempty"`
	// Label names the group by the values that it was grouped by.
	Label string      `json:"label"`
	Count store.Count `json:"count"`
	// Superseded counts the tasks that a redrive leaves out, because newer tasks have taken their unique keys.
	Superseded int64 `json:"superseded,omitempty"`
	// Row and Message are examples.
	Row     string `json:"row"`
	Message string `json:"message"`
	// OriginRow is the row of an adopted table of which Row is a copy.
	OriginRow string `json:"origin_row,omitempty"`
	// FirstSeen and LastSeen bound the times of the events' last failures, if known.
	FirstSeen time.Time `json:"first_seen,omitzero"`
	LastSeen  time.Time `json:"last_seen,omitzero"`
	// Trend is "new" if all failures occurred in the last 15 minutes, "ongoing" if
	// some did, "quiet" if none did, or "unknown".
	Trend  string `json:"trend"`
	Advice Advice `json:"advice"`
	// Where is a filter that selects exactly this group.
	Where string `json:"where"`
}

// BlockedKeysRequest selects blocked keys.
type BlockedKeysRequest struct {
	Destination string `json:"destination,omitempty"`
	// Limit is the most keys. Default: 50. Maximum: 1000.
	Limit int `json:"limit,omitempty"`
}

// BlockedKeyList lists the keys that have blocked events, longest queue first.
type BlockedKeyList struct {
	Keys []BlockedKey `json:"keys"`
	// Partial reports that there may be more keys.
	Partial bool `json:"partial,omitempty"`
}

// BlockedKey is a key whose events wait for an earlier one.
type BlockedKey struct {
	// Head is the blocking event, with the key and the destination.
	Head   Event       `json:"head"`
	Behind store.Count `json:"behind"`
	// Where is a filter that selects the key's pending events.
	Where string `json:"where"`
}

// DiagnosisRequest selects the event to explain or trace.
type DiagnosisRequest struct {
	// ID is an event ID or a row ID.
	ID string `json:"id"`
	// Destination restricts the result. Empty selects all destinations.
	Destination string `json:"destination,omitempty"`
}

// Explanations has one Explanation for each row and destination.
type Explanations struct {
	Explanations []Explanation `json:"explanations"`
	// Batch is the batch of which the task is a member. If there are no Explanations, the task still follows that batch.
	Batch *Batch `json:"batch,omitempty"`
	// Notes state what could not be checked.
	Notes []string `json:"notes,omitempty"`
}

// Explanation describes why an event is in its state.
type Explanation struct {
	Event Event `json:"event"`
	// Reasons has at least one element. The most important one is first.
	Reasons []StateReason `json:"reasons"`
	// Head is the event that blocks this one.
	Head *Event `json:"head,omitempty"`
	// Advice concerns the last error of the event, or of Head.
	Advice Advice `json:"advice,omitzero"`
	Resend Resend `json:"resend"`
	// Next is the command that addresses the reasons, without the flags that select the table. It can be empty.
	Next string `json:"next,omitempty"`
}

// StateReason is one reason for the state of an event.
type StateReason struct {
	// Code is published, failed, discarded, excluded, expired, unmatched, unmapped, needs_rebase, paused, pause_unconfirmed,
	// breaker_open, failing, no_relay, no_worker, no_lease, gap_limit, blocked, retry, scheduled, publishing, queued,
	// failure_of or failure_task.
	// Any other is the code of a Finding, with underscores.
	Code string `json:"code"`
	Text string `json:"text"`
}

// Traces has one EventTrace for each row.
type Traces struct {
	Traces []EventTrace `json:"traces"`
}

// EventTrace is the recorded history of an event.
type EventTrace struct {
	Row         string `json:"row"`
	EventID     string `json:"event_id"`
	Type        string `json:"type"`
	Traceparent string `json:"traceparent,omitempty"`
	// Steps are in order of time. Those without a recorded time are last.
	Steps []TraceStep `json:"steps"`
	// Notes state what was not recorded.
	Notes []string `json:"notes,omitempty"`
}

// TraceStep is one step in the history of an event.
type TraceStep struct {
	At time.Time `json:"at,omitzero"`
	// Kind is "enqueued", "attempt" (a failure), "start" (of a task), "batch", "operation" or "state".
	Kind        string   `json:"kind"`
	Destination string   `json:"destination,omitempty"`
	Text        string   `json:"text"`
	Attempts    int      `json:"attempts,omitempty"`
	Class       string   `json:"class,omitempty"`
	Message     string   `json:"message,omitempty"`
	Relay       string   `json:"relay,omitempty"`
	Receipts    []string `json:"receipts,omitempty"`
	// Delivery is the event's own outcome in a batch, or its Event.Delivery in a state.
	Delivery  store.Delivery `json:"delivery,omitempty"`
	Operation string         `json:"operation,omitempty"`
	Verb      Verb           `json:"verb,omitempty"` // of Operation
	Actor     string         `json:"actor,omitempty"`
	// BlockedBy is Event.BlockedBy in a state.
	BlockedBy string `json:"blocked_by,omitempty"`
	// Interrupted reports an attempt that is no failure: a shutdown ended it, or an earlier handler still ran.
	Interrupted bool `json:"interrupted,omitempty"`
}
