package storekit

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func TestUnblocksKey(t *testing.T) {
	for o, want := range map[store.Outcome]bool{
		{State: store.Published}: true, {State: store.Scheduled}: true, {State: store.Failed, Free: true}: true,
		{State: store.Failed}: false, {State: store.Waiting, Free: true}: false, {State: store.InHand}: false, {State: store.Pending}: false,
	} {
		if got := UnblocksKey(&o); got != want {
			t.Errorf("UnblocksKey(%+v) = %v", o, got)
		}
	}
}

func TestStateAfter(t *testing.T) {
	rec := &outrider.Record{Attempts: 1, Waited: time.Second}
	rec.AvailableAt = time.Unix(1000, 0)
	for state, want := range map[store.State]DeliveryState{
		store.Waiting:   {State: "WAITING", DueIn: time.Hour, Attempts: 2, Waited: time.Minute, NewFailure: true},
		store.Failed:    {State: "FAILED", Attempts: 2, Waited: time.Minute, NewFailure: true},
		store.InHand:    {State: "PUBLISHING", Attempts: 1, Waited: time.Second},
		store.Scheduled: {State: "SCHEDULED", DueAt: rec.AvailableAt, Attempts: 1, Waited: time.Second},
		store.Pending:   {State: "WAITING", Attempts: 1, Waited: time.Second},
	} {
		want.Record, want.Class, want.Message = rec, "refused", strings.Repeat("x", store.MaxMessage)
		o := store.Outcome{State: state, Attempts: 2, Waited: time.Minute, Due: time.Hour, Class: want.Class, Message: want.Message + "x"}
		if got := StateAfter(rec, &o); got != want {
			t.Errorf("state %d: got %+v, want %+v", state, got, want)
		}
	}
	if got, want := Delayed(rec), (DeliveryState{Record: rec, State: "SCHEDULED", DueAt: rec.AvailableAt}); got != want {
		t.Errorf("delayed: got %+v, want %+v", got, want)
	}
}

func TestCeilMicros(t *testing.T) {
	for d, want := range map[time.Duration]int64{0: 0, 1: 1, 1000: 1, 1001: 2, -1: 0, -1000: -1, -1001: -1, -time.Minute: -60_000_000} {
		if got := CeilMicros(d); got != want {
			t.Errorf("CeilMicros(%v) = %d, want %d", d, got, want)
		}
	}
}
