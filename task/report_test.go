package task

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestReportListsEachReasonOnce(t *testing.T) {
	var all []Wait
	for i := range 200 {
		all = append(all, Wait{Type: fmt.Sprint("type", i), Reason: store.WaitOutage})
	}
	if got := groupWaits(all, len(all)); !reflect.DeepEqual(got, []store.ReportedWait{{Reason: store.WaitOutage}}) {
		t.Errorf("a reason of all types is reported as %+v", got)
	}

	later := time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	got := groupWaits([]Wait{
		{Type: "e", Reason: store.WaitCost, Until: later.Add(time.Millisecond)},
		{Type: "d", Reason: store.WaitCost, Until: time.Now().Add(time.Second)},
		{Type: "c", Reason: store.WaitRate},
		{Type: "b", Reason: store.WaitRate, OfType: true},
		{Type: "a", Reason: store.WaitRate},
	}, 6)
	want := []store.ReportedWait{
		{Reason: store.WaitRate, Types: []string{"a", "c"}},
		{Reason: store.WaitRate, Types: []string{"b"}, OfType: true},
		{Reason: store.WaitCost, Types: []string{"d"}},
		{Reason: store.WaitCost, Types: []string{"e"}, Until: later},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
