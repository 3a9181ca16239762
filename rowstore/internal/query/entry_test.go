package query

import (
	"database/sql"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

func TestEntryState(t *testing.T) {
	t.Parallel()
	const now, second = 1_700_000_000_000_000, 1_000_000
	for name, c := range map[string]struct {
		shown       string
		delivery    *state.DeliveryState
		inFlight    bool
		attempts    int
		nextAttempt int64
		lastError   string
		want        store.State
		dueIn       time.Duration
	}{
		"new":                    {shown: mapping.Pending, want: store.Pending},
		"in a started claim":     {shown: mapping.Pending, inFlight: true, want: store.InHand},
		"claimed by another":     {shown: mapping.Publishing, want: store.InHand},
		"delivered in its claim": {shown: mapping.Published, inFlight: true, want: store.Published},
		"discarded":              {shown: mapping.Published, delivery: &state.DeliveryState{State: state.Discarded}, want: store.Discarded},
		"reset after a discard":  {shown: mapping.Pending, delivery: &state.DeliveryState{State: state.Discarded}, want: store.Pending},
		"isolated":               {shown: mapping.Publishing, delivery: &state.DeliveryState{State: state.Failed, Class: state.ClassCompletionRejected}, want: store.Failed},
		"retry in place": {shown: mapping.Publishing, want: store.Waiting, dueIn: time.Second,
			delivery: &state.DeliveryState{State: state.Waiting, Class: state.ClassUpdateRejected, Due: now + second}},
		"not yet attempted": {shown: mapping.Pending, nextAttempt: now + second, want: store.Scheduled, dueIn: time.Second},
		"attempted":         {shown: mapping.Pending, nextAttempt: now + second, attempts: 1, want: store.Waiting, dueIn: time.Second},
		"deferred":          {shown: mapping.Pending, nextAttempt: now + second, lastError: "deferred: busy", want: store.Waiting, dueIn: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := &state.Outbox{Mapping: &mapping.Mapping{Table: &mapping.Table{Spec: &mapping.Spec{}}, Where: &mapping.Conditions{}}}
			s := &snapshot{o: o, now: now, live: state.NewStateSet(nil), inFlight: map[mapping.SortKey]bool{"row": c.inFlight}}
			row := &mapping.Row{Key: "row", NextAttempt: c.nextAttempt, Record: outrider.Record{Attempts: c.attempts}}
			e := s.entry(row, &rowStatus{state: c.shown, lastError: sql.NullString{String: c.lastError}}, c.delivery)
			if e.State != c.want || e.DueIn != c.dueIn {
				t.Errorf("got %v, due in %v; want %v, due in %v", e.State, e.DueIn, c.want, c.dueIn)
			}
		})
	}
}
