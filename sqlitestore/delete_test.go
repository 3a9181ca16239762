package sqlitestore_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// Retention runs alongside a relay and a writer. Every event arrives in order, also
// behind a FAILED one, and none is left in the end.
func TestDeletingEvents(t *testing.T) {
	const perKey, keys = 60, 8
	db := makeDB(t)
	s := open(t, sqlitestore.Config{Path: db.path})
	cleaner := open(t, sqlitestore.Config{Path: db.path})
	var mended, tries atomic.Int64
	sk := memsink.New(memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		switch n := tries.Add(1); {
		case (m.Key == "k3" || m.Key == "") && string(m.Payload) == "20" && mended.Load() == 0:
			return sink.Result{Status: sink.Reject, Class: sink.ClassOther, Err: errors.New("no")}
		case m.Key != "k3" && n%7 == 0:
			return sink.Result{Status: sink.Retry, Class: sink.ClassOther, Err: errors.New("not now")}
		}
		return memsink.Deliver
	}})
	put := func(from, to int) {
		for n := from; n < to; n++ {
			x := db.begin(t)
			x.Add(t, outrider.Event{AggregateType: "t", AggregateID: "u", Type: "T", Unordered: true, Payload: fmt.Append(nil, n)})
			for k := range keys {
				x.Add(t, outrider.Event{AggregateType: "t", AggregateID: "k" + strconv.Itoa(k), Type: "T", Payload: fmt.Append(nil, n)})
			}
			x.Commit(t)
		}
	}
	deleted := 0
	del := func() (n int) {
		n, _ = cleanUp(t, cleaner, store.Periods{Published: time.Microsecond})
		deleted += n
		return n
	}
	if put(0, perKey/2); del() > 0 {
		t.Fatal("events are deleted that nobody has read")
	}
	cfg := relay.Config{MaxRecords: 10, KeyShare: 3}
	r := relaying(t, s, sk, cfg)
	for n := perKey / 2; n < perKey; n++ {
		put(n, n+1)
		del()
	}
	total := perKey * (keys + 1)
	testkit.Until(t, "all but the failed ones, and what is behind one, to be deleted", func() bool {
		del()
		return deleted == total-(perKey-20)-1
	})
	r.stop() // what it has in hand another one finds
	relaying(t, s, sk, cfg)
	mended.Store(1)
	failed := make([]string, 2)
	if err := db.QueryRow(`select min(id), max(id) from outbox_exceptions where state = 'FAILED'`).Scan(&failed[0], &failed[1]); err != nil {
		t.Fatal(err)
	}
	if n, err := s.(store.Operator).Retry(t.Context(), store.Target{Rows: failed}); n != 2 || err != nil {
		t.Fatalf("retried %d, %v", n, err)
	}
	testkit.Until(t, "all to be deleted", func() bool {
		del()
		return deleted == total
	})
	want := map[string]int{}
	for _, m := range sk.Messages() {
		if got := string(m.Payload); m.Key != "" && got != strconv.Itoa(want[m.Key]) {
			t.Fatalf("of key %s came %s, want %d", m.Key, got, want[m.Key])
		}
		want[m.Key]++
	}
	for k, n := range want {
		if n != perKey {
			t.Errorf("of key %s %d have arrived, want %d", k, n, perKey)
		}
	}
	if len(want) != keys+1 {
		t.Errorf("%d keys have arrived", len(want))
	}
}
