package storekit

import (
	"reflect"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func settlementOf(states ...store.State) *store.Settlement {
	s := &store.Settlement{}
	for _, state := range states {
		s.Outcomes = append(s.Outcomes, store.Outcome{State: state})
	}
	return s
}

func TestJournal(t *testing.T) {
	var j Journal
	fresh := settlementOf(store.Published, store.InHand, store.InHand)
	fresh.Receipts = []string{"orders/0@7"}
	j.AddFresh(fresh, 10, 20)
	j.AddFresh(settlementOf(), 20, 30)
	j.AddDue(settlementOf(store.Published, store.Failed, store.Published), []int64{5, 9, 2})
	j.AddDue(settlementOf(), nil)
	j.AddLater(settlementOf(store.Unchanged, store.Waiting, store.Unchanged), []int64{12})
	j.AddLater(settlementOf(store.Unchanged), nil)
	want := Journal{
		{Kind: "FRESH", From: 10, To: 20, Records: 3, Published: 1, Receipts: fresh.Receipts},
		{Kind: "DUE", From: 2, To: 9, Records: 3, Published: 2, Receipts: []string{}},
		{Kind: "LATER", From: 12, To: 12, Records: 1, Receipts: []string{}},
	}
	if !reflect.DeepEqual(j, want) {
		t.Errorf("got %+v, want %+v", j, want)
	}
}
