// Package header names the headers that capture adds to an event, for what the
// columns of the outbox cannot hold. The names are stored and must not change.
package header

const (
	// SourceID is the row's own ID, unless that is a lowercase UUID and thus the event ID.
	SourceID = "source_id"
	// NullKey is "true" if the key is empty because its columns were NULL.
	NullKey = "source_key_null"
	// LongKey is a key that exceeds the limit of the outbox.
	LongKey = "source_key"
	// Error is why the row or message could not be mapped. Unless it is empty, the
	// relay marks the event FAILED instead of sending it.
	Error = "outrider-capture-error"
)
