package expiry

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// An archive gets the listed states, so a segment with any other states must not be dropped.
func TestListedStatesAreChecked(t *testing.T) {
	const odd = "a \"b\"\t\n\xff"
	var events []Event
	var want []map[string]store.State
	for i, state := range []store.State{store.Published, store.Published, store.Discarded, store.Excluded, store.Published} {
		events = append(events, Event{Row: int64(i), Deliveries: []Delivery{{odd, state, time.Hour}, {"main", store.Published, time.Hour}}})
		want = append(want, map[string]store.State{odd: state, "main": store.Published})
	}
	s := newSegment(events, store.SegmentParams{Periods: store.Periods{Published: time.Second, Discarded: time.Second}})
	if got, err := ListedStates(s); err != nil || !slices.EqualFunc(got, want, maps.Equal) {
		t.Errorf("ListedStates = %v, %v", got, err)
	}
	if got := States(events); !slices.EqualFunc(got, want, maps.Equal) {
		t.Errorf("States = %v", got)
	}
	if err := Check(s, events, false); err != nil {
		t.Errorf("unchanged: %v", err)
	}
	events[1].Deliveries[0].State = store.Discarded
	if err := Check(s, events, false); !errors.Is(err, store.ErrSegmentChanged) {
		t.Errorf("changed state: %v", err)
	}
	s.Rows = s.Rows[1:]
	if _, err := ListedStates(s); !errors.Is(err, store.ErrSegmentChanged) {
		t.Errorf("changed rows: %v", err)
	}
}
