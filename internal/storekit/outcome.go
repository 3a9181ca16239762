package storekit

import (
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// UnblocksKey reports whether the later events of a key may be delivered after o.
func UnblocksKey(o *store.Outcome) bool {
	return o.State == store.Published || o.State == store.Scheduled || o.State == store.Failed && o.Free
}

// The values of outbox_exceptions.state that a commit writes.
const (
	StateWaiting    = "WAITING"
	StateScheduled  = "SCHEDULED"
	StatePublishing = "PUBLISHING"
	StateFailed     = "FAILED"
)

// DeliveryState is a row that a stream store writes to outbox_exceptions.
type DeliveryState struct {
	Record   *outrider.Record
	State    string
	DueIn    time.Duration // from the database's current time; ignored if DueAt is set
	DueAt    time.Time
	Attempts int
	Waited   time.Duration

	// NewFailure reports that an attempt has just failed. Otherwise an existing row keeps the
	// class, message and time of its last failure.
	NewFailure bool
	Class      string
	Message    string
}

// StateAfter returns the delivery state of a record whose outcome is not Published.
func StateAfter(rec *outrider.Record, o *store.Outcome) DeliveryState {
	s := DeliveryState{Record: rec, Attempts: rec.Attempts, Waited: rec.Waited, Class: o.Class, Message: store.CutText(o.Message)}
	switch o.State {
	case store.Waiting:
		s.State, s.DueIn, s.NewFailure = StateWaiting, o.Due, true
	case store.Failed:
		s.State, s.NewFailure = StateFailed, true
	case store.InHand:
		s.State = StatePublishing
	case store.Scheduled:
		s.State, s.DueAt = StateScheduled, rec.AvailableAt
	default: // Pending: the record was not sent, and is due at once
		s.State = StateWaiting
	}
	if s.NewFailure {
		s.Attempts, s.Waited = o.Attempts, o.Waited
	}
	return s
}

// Delayed returns the delivery state of a record that was read before its AvailableAt.
func Delayed(rec *outrider.Record) DeliveryState {
	return DeliveryState{Record: rec, State: StateScheduled, DueAt: rec.AvailableAt}
}

// CeilMicros returns d in microseconds. It rounds up, so that a delay never ends early.
func CeilMicros(d time.Duration) int64 {
	if d%time.Microsecond > 0 { // the division rounds a negative duration up
		return d.Microseconds() + 1
	}
	return d.Microseconds()
}
