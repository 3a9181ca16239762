package pgstore_test

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// A delayed event stands outside its key's order. Others of its key are in hand
// when it is refused or proves slow, and more of the key come to be in hand before
// that claim ends: they come behind those all the same.
func TestDelayedEventMovesNothingOfItsKey(t *testing.T) {
	for name, at := range map[string]struct {
		slow    bool
		apart   bool // the sink keeps order within a call only
		givenUp bool // it has failed, is let go by order: skip, and is tried again by an operator
	}{
		"Refused":       {},
		"RefusedApart":  {apart: true},
		"Slow":          {slow: true},
		"SlowApart":     {slow: true, apart: true},
		"SkippedBefore": {givenUp: true},
	} {
		t.Run(name, func(t *testing.T) {
			if at.slow {
				testkit.Timed(t, "only one of the sends exceeds SlowAfter")
			}
			t.Parallel()
			s, db := open(t, pgstore.Config{})
			var claimed, settled, failed atomic.Int64
			tried, refuse := make(chan struct{}), make(chan struct{})
			begun, release := make(chan struct{}), make(chan struct{})
			var tries atomic.Int64
			sk := memsink.New(memsink.Config{NoOrderInFlight: at.apart, Decide: func(ctx context.Context, m sink.Message) sink.Result {
				answer := memsink.Deliver
				wait := release
				switch string(m.Payload) {
				case "outside":
					answer = sink.Result{Status: sink.Retry, Class: sink.ClassOther, Err: errors.New("as the test wants it")}
					if tries.Add(1) == 1 && at.givenUp {
						answer.Status = sink.Reject
						return answer
					}
					close(tried)
					if !at.slow {
						wait = refuse
					}
				case "beside":
					close(begun)
				default:
					return answer
				}
				select {
				case <-wait:
				case <-ctx.Done():
				}
				return answer
			}})
			d := relay.Destination{Retry: relay.Retry{Immediate: -1, Base: time.Hour, Cap: time.Hour}, SlowAfter: time.Minute}
			if at.slow {
				d.SlowAfter = 6 * time.Second // the other events are in flight by then, but not yet slow
			}
			if at.givenUp {
				d.Order = relay.Skip
			}
			relaying(t, s, sk, relay.Config{Destinations: []relay.Destination{d}, Hooks: relay.Hooks{
				Claim:  func(_ string, n int, _ time.Duration) { claimed.Add(int64(n)) },
				Settle: func(_ string, n int, _ time.Duration) { settled.Add(int64(n)) },
				Event: func(_ string, _ *outrider.Record, o relay.EventOutcome) {
					if o.Outcome == relay.Failed {
						failed.Add(1)
					}
				},
			}})
			reach := func(what string, n *atomic.Int64, want int64) {
				t.Helper()
				testkit.Until(t, what, func() bool { return n.Load() >= want })
			}

			before := int64(0)
			if at.givenUp {
				addTo(t, db, "a", "outside")
				reach("the failure of one", &failed, 1)
				before = claimed.Load()
				var id string
				if err := db.QueryRow(`select event_id::text from outbox_events`).Scan(&id); err != nil {
					t.Fatal(err)
				}
				if n, err := s.Retry(t.Context(), store.Target{ID: id}); err != nil || n != 1 {
					t.Fatal(n, err)
				}
			} else {
				execAll(t, db, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, event_key, available_at)
					values ('thing', '1', 'Happened', 'outside', 'a', clock_timestamp() + interval '1 h')`)
				// An event that is already due when the relay reads it would be in its key's order.
				testkit.Until(t, "the delivery state row of the delayed event", func() bool {
					var scheduled bool
					return db.QueryRow(`select state = 'SCHEDULED' from outbox_exceptions`).Scan(&scheduled) == nil && scheduled
				})
				execAll(t, db, `update outbox_events set available_at = clock_timestamp()`, `update outbox_exceptions set due_at = clock_timestamp()`)
			}
			<-tried
			settledBefore := settled.Load()
			if at.slow {
				time.Sleep(d.SlowAfter / 2)
			}
			addTo(t, db, "b", "beside", "a", "1")
			reach("the others in hand", &claimed, before+3)
			if !at.apart {
				<-begun
			}
			close(refuse)
			reach("its settlement", &settled, settledBefore+1)
			addTo(t, db, "a", "2", "a", "3")
			if !at.apart {
				reach("what comes behind", &claimed, before+5)
			}
			close(release)
			arrive(t, sk, 4, "beside one that is outside its key's order")
			var got []string
			for _, m := range sk.Messages() {
				if m.Key == "a" {
					got = append(got, string(m.Payload))
				}
			}
			if want := []string{"1", "2", "3"}; !slices.Equal(got, want) {
				t.Errorf("of the key arrived %v, want %v", got, want)
			}
		})
	}
}

// addTo adds events, a key and a payload each, in one transaction.
func addTo(t testing.TB, db *sql.DB, keysAndPayloads ...string) {
	t.Helper()
	o, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	if err != nil {
		t.Fatal(err)
	}
	var events []outrider.Event
	for p := range slices.Chunk(keysAndPayloads, 2) {
		events = append(events, outrider.Event{AggregateType: "thing", AggregateID: "1", Type: "Happened", Key: p[0], Payload: []byte(p[1])})
	}
	if err := o.Add(t.Context(), outrider.WithoutTransaction(db), events...); err != nil {
		t.Fatal(err)
	}
}
