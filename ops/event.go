package ops

import (
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// Event is the delivery state of one event or task for one destination.
type Event struct {
	Destination   string `json:"destination"`
	Row           string `json:"row"`
	EventID       string `json:"event_id"`
	Type          string `json:"type"`
	AggregateType string `json:"aggregate_type"`
	AggregateID   string `json:"aggregate_id"`
	Key           string `json:"key"`
	Unordered     bool   `json:"unordered,omitempty"`
	// OriginRow is the row of an adopted table of which this event is a copy. Only Queries.Events and Queries.Event set it.
	OriginRow string `json:"origin_row,omitempty"`
	// State is PENDING, WAITING (for a retry), SCHEDULED, PUBLISHING, PUBLISHED,
	// FAILED, DISCARDED or EXCLUDED. It is UNKNOWN for a row of an adopted table
	// that the mapping assigns to no state.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`
	// Delivery is whether the destination received the event: confirmed, filtered, not_delivered,
	// unknown or not_recorded. It is empty for a pending event about which nothing is recorded yet.
	Delivery store.Delivery `json:"delivery,omitempty"`
	// ConfirmedBy is the relay that recorded the last confirmation, if known.
	ConfirmedBy string `json:"confirmed_by,omitempty"`
	// Retried reports that a confirmed event also had an attempt that was refused, deferred or not confirmed.
	Retried bool `json:"retried,omitempty"`
	// ClaimedBy is the claimed_by column of an event in an adopted table. A task has it in Task.
	ClaimedBy string `json:"claimed_by,omitempty"`
	// BlockedBy is the row that blocks this event's key.
	BlockedBy string `json:"blocked_by,omitempty"`
	// Attempts counts failed attempts. Class and Message describe the last one.
	Attempts     int       `json:"attempts"`
	Class        string    `json:"class,omitempty"`
	Message      string    `json:"message,omitempty"`
	CreatedAt    time.Time `json:"created_at"`
	LastFailure  time.Time `json:"last_failure,omitzero"`
	DueInSeconds float64   `json:"due_in_seconds,omitempty"`
	// Task is nil for an event.
	Task *TaskDetails `json:"task,omitempty"`
}

func newEvent(e store.Entry) Event {
	return Event{
		Destination: e.Destination, Row: e.Row, EventID: e.EventID, Type: e.Type,
		AggregateType: e.AggregateType, AggregateID: e.AggregateID, Key: e.Key, Unordered: e.Unordered,
		State: strings.ToUpper(filter.StateName(e.State)), Reason: e.Reason, Delivery: e.Delivery, BlockedBy: blockingRow(e),
		ConfirmedBy: e.ConfirmedBy, Attempts: e.Attempts, Class: e.Class, Message: e.Message,
		CreatedAt: jsonTime(e.CreatedAt), LastFailure: jsonTime(e.LastFailure), DueInSeconds: e.DueIn.Seconds(),
		Retried: e.Retried, ClaimedBy: e.ClaimedBy, Task: newTaskDetails(e),
	}
}

// newVerbatimEvent is newEvent without the limits of jsonTime.
func newVerbatimEvent(e store.Entry) Event {
	event := newEvent(e)
	event.CreatedAt, event.LastFailure = e.CreatedAt, e.LastFailure
	return event
}

// Entry converts e to the store's representation.
func (e Event) Entry() store.Entry {
	state, _ := filter.ParseState(e.State)
	return store.Entry{
		Destination: e.Destination, Row: e.Row, EventID: e.EventID, Type: e.Type,
		AggregateType: e.AggregateType, AggregateID: e.AggregateID, Key: e.Key, Unordered: e.Unordered,
		State: state, Reason: e.Reason, Delivery: e.Delivery, ConfirmedBy: e.ConfirmedBy, Attempts: e.Attempts, Class: e.Class, Message: e.Message,
		CreatedAt: e.CreatedAt, LastFailure: e.LastFailure, DueIn: secondsToDuration(e.DueInSeconds), Task: e.Task.stored(),
		ClaimedBy: e.ClaimedBy, Retried: e.Retried,
	}
}

// jsonTime returns t in UTC, limited to the years that RFC 3339 can represent.
func jsonTime(t time.Time) time.Time {
	switch t = t.UTC(); {
	case t.Year() > 9999:
		return time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
	case t.Year() < 1:
		return time.Time{}
	}
	return t
}

func secondsToDuration(s float64) time.Duration {
	const longest = 9e9 // seconds that fit in a time.Duration
	return time.Duration(min(max(s, -longest), longest) * float64(time.Second)).Round(time.Microsecond)
}

// FilterTerm returns the filter term that selects exactly the given value of a
// field, quoted if necessary. Join terms with spaces.
func FilterTerm(field, value string) string { return filter.Term(field, value) }

func blockingRow(e store.Entry) string {
	row, _ := e.Blocker()
	return row
}
