package store

import "time"

// Delivery is what is known about whether a destination received an event. Unlike
// a State, it is never inferred from a position or a status column.
type Delivery string

// The values of Delivery.
const (
	// DeliveryConfirmed means that the destination confirmed the event at least once.
	DeliveryConfirmed Delivery = "confirmed"
	// DeliveryFiltered means that the destination's match rejected the event, so it was not sent.
	DeliveryFiltered Delivery = "filtered"
	// DeliveryNone means that the event was not sent, or that every attempt was refused.
	DeliveryNone Delivery = "not_delivered"
	// DeliveryUnknown means that an attempt may have arrived without being confirmed.
	DeliveryUnknown Delivery = "unknown"
	// DeliveryNotRecorded means that no record shows what happened.
	DeliveryNotRecorded Delivery = "not_recorded"
)

// ReasonNotMatched is the Entry.Reason with which package ops reports an event as
// Excluded because the destination's match rejected it.
const ReasonNotMatched = "not matched"

// ReasonNeedsRebase is the Entry.Reason with which package ops reports the state of an event as
// unknown (Unchanged), because only an invalid position shows it as finished. See Status.NeedsRebase.
const ReasonNeedsRebase = "unknown until the outbox is rebased"

// DeliveryRecord is what one settlement recorded about one event.
type DeliveryRecord struct {
	// Delivery describes this settlement only. DeliveryNotRecorded accompanies a
	// DeliveryFiltered record whose event may have had earlier attempts.
	Delivery Delivery
	// Relay and SettledAt are empty for a task, whose status is its only record.
	Relay     string
	SettledAt time.Time
}
