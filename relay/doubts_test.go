package relay

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func TestDoubtsConcernOnlyTypesThatHaveFailed(t *testing.T) {
	created := time.Unix(1000, 0)
	cl := &activeClaim{claim: &store.Claim{}}
	var waiting []recordRef
	for i, name := range []string{"Mail", "Order", "Invoice"} {
		cl.claim.Records = append(cl.claim.Records, outrider.Record{Event: outrider.Event{Type: name}, Row: name})
		waiting = append(waiting, recordRef{claim: cl, index: i, newest: created})
	}
	var d doubts
	check := func(want string) {
		t.Helper()
		d.mark(waiting)
		if got := fmt.Sprint(d.rows); got != want {
			t.Errorf("doubtful: %s, want %s", got, want)
		}
	}

	d.failed(eventType{event: "Mail"}, created, true)
	check("map[Mail:true]")

	d.failed(eventType{event: "Invoice"}, created, false)
	check("map[Invoice:true Mail:true]")

	for i := range 2 * maxProbeTypes {
		d.failed(eventType{event: fmt.Sprint(i)}, created, false)
	}
	check("map[Invoice:true Mail:true Order:true]")
	if len(d.types) > maxProbeTypes {
		t.Errorf("%d types are remembered", len(d.types))
	}
}
