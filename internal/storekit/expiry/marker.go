package expiry

import (
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// These strings are stored in the content type of users' events and must not change.
const (
	// reinsertedPrefix is followed by the original creation time in microseconds and a colon.
	reinsertedPrefix = "outrider-reinserted:"
	// AudienceSuffix is followed by hexadecimal destination names, separated by commas.
	AudienceSuffix = ";outrider-for="
)

// UnmarkedSQL is the condition that the event e was neither reinserted nor erased for some destinations.
// Any other event is pending only if it has a delivery state row.
const UnmarkedSQL = `coalesce(e.content_type, '') not like 'outrider-%outrider-for=%'`

// OriginalSQL is the condition that the event e was not reinserted.
const OriginalSQL = `coalesce(e.content_type, '') not like '%` + reinsertedPrefix + `%'`

// ReasonErased is the reason of an event that is excluded because it has no payload.
const ReasonErased = "its payload was erased before the destination started"

// Marker is what erasure and reinsertion record in an event's content type. The
// methods accept nil, which stands for an ordinary event.
type Marker struct {
	reinserted bool
	// audience has the destination of a reinserted event, or the destinations that
	// existed at the time of an erasure. Empty: all destinations.
	audience string
}

// MarkReinserted returns the content type of a copy of rec for one destination.
func MarkReinserted(rec *outrider.Record, destination string) string {
	return reinsertedPrefix + strconv.FormatInt(rec.CreatedAt.UnixMicro(), 10) + ":" +
		rec.ContentType + AudienceSuffix + hex.EncodeToString([]byte(destination))
}

// Unmark returns the marker of a record that was read from the table, and restores
// its content type and creation time. ErasedPrefix stays in place.
func Unmark(rec *outrider.Record) *Marker {
	if !strings.HasPrefix(rec.ContentType, "outrider-") {
		return nil
	}
	parts := strings.Split(rec.ContentType, AudienceSuffix)
	if len(parts) == 1 {
		return nil
	}
	m := &Marker{audience: parts[1]}
	rec.ContentType = parts[0]
	if erased, rest, ok := strings.Cut(parts[0], reinsertedPrefix); ok {
		created, contentType, _ := strings.Cut(rest, ":")
		if micros, err := strconv.ParseInt(created, 10, 64); err == nil {
			m.reinserted, rec.CreatedAt, rec.ContentType = true, time.UnixMicro(micros).UTC(), erased+contentType
		}
	}
	return m
}

// MarkerOf returns the marker in a stored content type.
func MarkerOf(contentType string) *Marker {
	return Unmark(&outrider.Record{Event: outrider.Event{ContentType: contentType}})
}

// Reinserted reports whether the event is a copy from an archive. Leases skip such
// an event, and only its delivery state row causes a delivery.
func (m *Marker) Reinserted() bool { return m != nil && m.reinserted }

// Excludes reports whether a destination never receives the event.
func (m *Marker) Excludes(destination string) bool {
	return m != nil && m.audience != "" && !slices.Contains(strings.Split(m.audience, ","), hex.EncodeToString([]byte(destination)))
}

// Hides reports whether the event was reinserted for another destination.
func (m *Marker) Hides(destination string) bool { return m.Reinserted() && m.Excludes(destination) }

// Visible omits the destinations from which the event is hidden. They have no state for it, and can
// have received its original.
func (m *Marker) Visible(states map[string]store.State) map[string]store.State {
	if m.Reinserted() {
		states = maps.Clone(states)
		maps.DeleteFunc(states, func(destination string, _ store.State) bool { return m.Hides(destination) })
	}
	return states
}

// State corrects the state and reason that follow from a destination's position,
// for an event without a delivery state row.
func (m *Marker) State(destination string, state store.State, reason string) (store.State, string) {
	switch {
	case state == store.Excluded:
	case m.Excludes(destination):
		return store.Excluded, ReasonErased
	case m.Reinserted():
		return store.Published, ""
	}
	return state, reason
}
