package deliverylog

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func recordsOf(ids []int64, outcomes []store.Outcome) []Record {
	table := Stream(outrider.Postgres)
	table.writable.Store(true)
	return table.Records(len(ids), func(i int) (*outrider.Record, *store.Outcome) {
		return &outrider.Record{Row: strconv.FormatInt(ids[i], 10)}, &outcomes[i]
	})
}

func TestAClaimNeedsOneRecordPerBlock(t *testing.T) {
	t.Parallel()
	var ids []int64
	var outcomes []store.Outcome
	for id := int64(1); id <= 1500; id++ {
		if id != 499 {
			ids, outcomes = append(ids, id), append(outcomes, store.Outcome{State: store.Published, Filtered: id == 500})
		}
	}
	records := recordsOf(ids, outcomes)
	if len(records) != 2 || records[0].Marks != "498c.f523c" || records[1].Marks != "477c" || records[1].FirstID != 1024 {
		t.Fatalf("got %+v", records)
	}
}

func TestMarksSurviveEncoding(t *testing.T) {
	t.Parallel()
	choices := []store.Outcome{
		{State: store.Published}, {State: store.Published, Filtered: true}, {State: store.Pending},
		{State: store.Published, Filtered: true, Attempted: store.DeliveryUnknown},
		{State: store.Failed, Attempted: store.DeliveryNone}, {State: store.Waiting, Attempted: store.DeliveryUnknown},
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		var ids []int64
		var outcomes []store.Outcome
		want, got := map[int64]byte{}, map[int64]byte{}
		kinds := 1 + random.IntN(len(choices))
		for _, n := range random.Perm(4000)[:random.IntN(4000)] {
			id, o := int64(n-2000), choices[random.IntN(kinds)]
			if ids, outcomes = append(ids, id), append(outcomes, o); o.State != store.Pending {
				want[id] = markOf(&o)
			}
		}
		for _, r := range recordsOf(ids, outcomes) {
			if blockStart(r.FirstID) != blockStart(r.LastID) {
				t.Fatalf("the record spans blocks: %+v", r)
			}
			r.eachMark(func(id int64, mark byte) { got[id] = mark })
		}
		if !maps.Equal(got, want) {
			t.Fatalf("decoded %d marks that differ from the %d encoded ones", len(got), len(want))
		}
	}
}
