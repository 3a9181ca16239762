package header

import (
	"maps"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
)

// The headers of a copy, which is an event that was captured for the further destinations of an adopted table.
const (
	// CopyRow is the ID of the adopted row. Every copy has it.
	CopyRow = "outrider-copy-row"
	// CopyID is the event ID, unless that is a lowercase UUID.
	CopyID = "outrider-copy-id"
	// CopyCreated is a creation time that the outbox cannot store, in microseconds since 1970, or "none".
	CopyCreated = "outrider-copy-created"
	// CopyTraceparent is a custom header named traceparent, which the outbox would treat as the trace context.
	CopyTraceparent = "outrider-copy-traceparent"
	// CopyTransaction identifies the MySQL transaction that wrote the copy.
	CopyTransaction = "outrider-copy-transaction"
)

// Original returns a copy as the first destination of its table reads it. It returns any other record unchanged.
func Original(rec *outrider.Record) *outrider.Record {
	if _, isCopy := rec.Headers[CopyRow]; !isCopy {
		return rec
	}
	original := *rec
	original.Sequence, original.Headers = outrider.Sequence{}, maps.Clone(rec.Headers)
	if id, ok := rec.Headers[CopyID]; ok {
		original.ID = id
	}
	if created, ok := rec.Headers[CopyCreated]; ok {
		original.CreatedAt = time.Time{}
		if micros, err := strconv.ParseInt(created, 10, 64); err == nil {
			original.CreatedAt = time.UnixMicro(micros).UTC()
		}
	}
	if value, ok := rec.Headers[CopyTraceparent]; ok {
		original.Headers["traceparent"] = value
	}
	for _, name := range []string{CopyRow, CopyID, CopyCreated, CopyTraceparent, CopyTransaction} {
		delete(original.Headers, name)
	}
	return &original
}
