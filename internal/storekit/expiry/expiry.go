// Package expiry has the retention rules that the stream stores share: when an
// event has expired, how a pass proceeds, and how changes are detected.
package expiry

import (
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Event is the delivery state of a stream event.
type Event struct {
	Row        int64
	ID         string
	Age        time.Duration // since its creation
	HasPayload bool
	Deliveries []Delivery // ordered by destination
}

// Delivery is an event's state in one destination.
type Delivery struct {
	Destination string
	// State is Published, Excluded or Discarded, or Pending for any other state.
	State store.State
	// Age counts from the latest known time: creation, availability, exclusion or discard.
	Age time.Duration
}

// Since returns the time between two instants in microseconds, without overflow.
func Since(then, now int64) time.Duration { return time.UnixMicro(now).Sub(time.UnixMicro(then)) }

func (e Event) finished() bool {
	for _, d := range e.Deliveries {
		if d.State == store.Pending {
			return false
		}
	}
	return len(e.Deliveries) > 0
}

// Expired reports whether every destination has finished the event long enough ago.
func (e Event) Expired(p store.Periods) bool {
	for _, d := range e.Deliveries {
		period := p.Published
		if d.State == store.Discarded {
			period = p.Discarded
		}
		if period <= 0 || d.Age < period {
			return false
		}
	}
	return e.finished()
}

// States returns the state of each event for each destination. Events can share a map.
func States(events []Event) []map[string]store.State {
	out := make([]map[string]store.State, len(events))
	for i, e := range events {
		if i > 0 && slices.EqualFunc(e.Deliveries, events[i-1].Deliveries, sameState) {
			out[i] = out[i-1]
			continue
		}
		out[i] = make(map[string]store.State, len(e.Deliveries))
		for _, d := range e.Deliveries {
			out[i][d.Destination] = d.State
		}
	}
	return out
}

// ErasedPrefix is prepended to the content type when a payload is erased. It
// distinguishes the event from one that was written without a payload. It is
// stored in users' tables and must not change.
const ErasedPrefix = "outrider-erased:"

// Erased reports whether an event with a NULL payload was erased.
func Erased(contentType string) bool { return strings.HasPrefix(contentType, ErasedPrefix) }
