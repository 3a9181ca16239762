package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// evidence is what the earlier deliveries of a row ID show about the message that the row holds now.
type evidence int

const (
	// harmless means that the event ID is new, that the content is the same, or that an operator has replayed it.
	harmless evidence = iota
	// unproven means that the row is pending again, and no fingerprint shows whether it has changed.
	unproven
	// changedByApplication means that the row is pending again with other content under a delivered event ID.
	changedByApplication
	// changedAndReplayed is the same for a row that an operator has made pending.
	changedAndReplayed
)

// fingerprintFormat changes with the columns that a fingerprint covers and with their types, because
// either can change the fingerprint of an unchanged row.
func fingerprintFormat(m *mapping.Mapping) int64 {
	return mapping.HashText(fmt.Sprintln(m.Fingerprint.Stored, m.Fingerprint.ColumnTypes()))
}

func fingerprintOf(r *state.Row) *deliverylog.Fingerprint {
	return &deliverylog.Fingerprint{Content: r.Fingerprint, EventID: uint32(mapping.HashText(r.OriginalID()))}
}

// compare takes the finishes of a row, oldest first. current is nil if the row's fingerprint is unknown.
func compare(finishes []deliverylog.Finish, current *deliverylog.Fingerprint, replayedAt time.Time) evidence {
	if len(finishes) == 0 {
		return harmless
	}
	last := finishes[len(finishes)-1]
	replayed := !replayedAt.Before(last.SettledAt)
	if last.Fingerprint == nil || current == nil {
		if !replayed && slices.ContainsFunc(finishes, func(f deliverylog.Finish) bool { return f.Confirmed && f.SameCreation }) {
			return unproven
		}
		return harmless
	}
	// An event ID that follows the content repeats when the content returns to an earlier value.
	idWasSent := slices.ContainsFunc(finishes, func(f deliverylog.Finish) bool {
		if f.Fingerprint == nil {
			return f.Confirmed && last.Fingerprint.EventID == current.EventID
		}
		return f.Confirmed && f.Fingerprint.EventID == current.EventID
	})
	switch {
	case !idWasSent, last.Fingerprint.Content == current.Content:
		return harmless
	case replayed:
		return changedAndReplayed
	}
	return changedByApplication
}

// compareLast compares the last of at least one finish with those before it. replayedAt is in microseconds since 1970.
func compareLast(finishes []deliverylog.Finish, replayedAt int64) evidence {
	n := len(finishes) - 1
	return compare(finishes[:n], finishes[n].Fingerprint, time.UnixMicro(replayedAt))
}
