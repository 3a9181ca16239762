package sqlitestore_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
)

// Bursts, and single events of keys that had one, wait for nothing but what is in
// hand in front of them, however little may be held back: no poll is needed.
func TestNothingWaitsForAPoll(t *testing.T) {
	for _, exceptions := range []int{1, 3, -1} {
		t.Run(fmt.Sprint(exceptions), func(t *testing.T) {
			db := makeDB(t)

			goOn := make(chan struct{})
			release := sync.OnceFunc(func() { close(goOn) })
			defer release()
			sk := memsink.New(memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
				if m.Key == "hangs" {
					select {
					case <-goOn:
					case <-ctx.Done():
					}
				}
				return memsink.Deliver
			}})
			relaying(t, open(t, sqlitestore.Config{Path: db.path}), sk, relay.Config{MaxRecords: 2, KeyShare: 1, MaxExceptions: exceptions,
				DuePoll: time.Hour, SafetyPoll: time.Hour, PollMin: time.Hour, PollMax: time.Hour})
			n, hanging := 0, 0
			add := func(keys ...string) {
				var events []outrider.Event
				for _, k := range keys {
					n++
					events = append(events, outrider.Event{AggregateType: "a", AggregateID: k, Type: "T", Payload: fmt.Append(nil, n)})
				}
				if err := db.outbox(t).Add(t.Context(), outrider.WithoutTransaction(db), events...); err != nil {
					t.Fatal(err)
				}
			}
			arrive := func(what string) {
				t.Helper()
				testkit.Until(t, fmt.Sprintf("%s: %d of %d events", what, n-hanging, n), func() bool { return sk.Len() >= n-hanging })
			}
			for range 3 {
				add("a", "a", "a", "b", "a", "b", "c", "a", "a", "c", "d", "a")
				for range 3 { // beside what the burst has left
					add("a")
					add("b")
				}
				arrive("bursts")
				for range 3 { // and behind it
					add("a")
					arrive("a single one")
				}
			}
			add("a", "a", "a", "b", "hangs")
			hanging = 1
			arrive("a burst beside one that hangs")
			add("a")                            // its key is held back still, and has nothing left
			<-time.After(50 * time.Millisecond) // it is read, most of the time
			release()
			hanging = 0
			arrive("the last")
		})
	}
}
