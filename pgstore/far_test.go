package pgstore_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

func published(outrider.Record) store.Outcome { return store.Outcome{State: store.Published} }

// The id may be the highest there can be; others that come later are read as well.
func TestHighestID(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	ses, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Minute, Grace: time.Millisecond,
		Destinations: []store.Destination{{Name: "d"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer pgstore.Kill(ses)
	execAll(t, db, `insert into outbox_events (id, aggregate_type, aggregate_id, event_type) values (9223372036854775807, 'a', 'far', 'T')`,
		`insert into outbox_events (aggregate_type, aggregate_id, event_type) select 'a', g::text, 'T' from generate_series(1, 150) g`)
	l := acquire(t, ses)
	got := serve(t, ses, l, 1000, published)
	execAll(t, db, `insert into outbox_events (aggregate_type, aggregate_id, event_type) select 'a', g::text, 'T' from generate_series(1, 10) g`)
	got = append(got, serve(t, ses, l, 1000, published)...)
	if len(got) != 161 || !slices.Contains(got, 9223372036854775807) {
		t.Errorf("%d of 161 events came", len(got))
	}
}

// Transaction 999 wrote many events after those of others that began later: as text,
// 1001 is the smaller one.
func TestTransactionIDsGetADigitMore(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	pgstore.Reach(s, 200)
	for xid := 0; xid < 1010; { // a server that is new has not come so far
		if err := db.QueryRow(`select pg_current_xact_id()::text::bigint`).Scan(&xid); err != nil {
			t.Fatal(err)
		}
	}
	execAll(t, db,
		`insert into outbox_events (tx_id, aggregate_type, aggregate_id, event_type) values ('500', 'a', 'done', 'T')`,
		`insert into outbox_events (tx_id, aggregate_type, aggregate_id, event_type) select '1001', 'a', g::text, 'T' from generate_series(1, 300) g`,
		`insert into outbox_events (tx_id, aggregate_type, aggregate_id, event_type) select '999', 'a', g::text, 'T' from generate_series(301, 800) g`,
		`insert into outbox_leases (destination, lanes, base, hi) values ('main', -1, '990:990:', 1)`)
	p := joined(t, s, 64)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	c, err := p.Claim(ctx, store.ClaimParams{Lease: p.lease, MaxRecords: 100, MaxBytes: 1 << 20})
	if err != nil || len(c.Records) != 100 {
		t.Fatalf("no page of 100 came: %v", err)
	}
}

// Rows copied from another cluster may name transactions that are yet to come here.
// What is written meanwhile is found among them.
func TestEventsBesideRowsOfTransactionsToCome(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	pgstore.Reach(s, 200)
	p := joined(t, s, 32)
	take := func() int {
		c, err := p.Claim(t.Context(), store.ClaimParams{Lease: p.lease, MaxRecords: 100, MaxBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Records) > 0 {
			p.commit(nil, c)
			p.commit([]store.Settlement{{Claim: c, Outcomes: slices.Repeat([]store.Outcome{{State: store.Published}}, len(c.Records))}})
		}
		return len(c.Records)
	}
	execAll(t, db, `insert into outbox_events (tx_id, aggregate_type, aggregate_id, event_type) select '1000000000000', 'a', g::text, 'T' from generate_series(1, 600) g`)
	take()
	take()
	execAll(t, db, `insert into outbox_events (aggregate_type, aggregate_id, event_type) select 'a', g::text, 'T' from generate_series(1, 64) g`)
	var want, got int
	if err := db.QueryRow(`select count(*) from outbox_events where tx_id < '1000000000000' and ($1::bigint >> outbox_events.lane::int) & 1 = 1`,
		int64(p.lease.Lanes)).Scan(&want); err != nil { //nolint:gosec // a set of bits
		t.Fatal(err)
	}
	for i := 0; i < 15 && got < want; i++ {
		got += take()
	}
	if got != want {
		t.Errorf("%d of %d events came", got, want)
	}
}

// A lease is left where it has read up to an id that somebody chose, or with such
// an event waiting. After a rebase neither that event nor its successors are missing.
func TestRebaseWhereAFarIDWasNotSettled(t *testing.T) {
	for _, c := range []struct {
		name   string
		events int
		serve  int
		far    store.Outcome // of the event with the far id, if it comes
	}{
		{"inside a window", 150, 150, store.Outcome{State: store.Published}},
		{"its event waits", 5, 6, store.Outcome{State: store.Waiting, Due: time.Second, Attempts: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, db := open(t, pgstore.Config{})
			p := store.JoinParams{Relay: "r", TTL: time.Minute, Grace: time.Millisecond, Destinations: []store.Destination{{Name: "d"}}}
			ses, err := s.Join(t.Context(), p)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := db.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type) select 'a', g::text, 'T' from generate_series(1, $1::int) g`,
				c.events); err != nil {
				t.Fatal(err)
			}
			execAll(t, db, `insert into outbox_events (id, aggregate_type, aggregate_id, event_type) values (1000000000000, 'a', 'far', 'T')`)
			if err := s.Maintain(t.Context()); err != nil {
				t.Fatal(err)
			}
			serve(t, ses, acquire(t, ses), c.serve, func(r outrider.Record) store.Outcome {
				if r.AggregateID == "far" {
					return c.far
				}
				return store.Outcome{State: store.Published}
			})
			if err := ses.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			moveUp(t, db)
			insert(t, db, "far", "new", "newer")
			if _, err := s.Rebase(context.Background(), false); err != nil {
				t.Fatal(err)
			}
			if ses, err = s.Join(t.Context(), p); err != nil {
				t.Fatal(err)
			}
			defer pgstore.Kill(ses)
			next := c.events + 1 // ids are given out from here on, the far one's successor among them
			after, l := []int{}, acquire(t, ses)
			testkit.Until(t, "the far event and its successors", func() bool {
				after = append(after, serve(t, ses, l, 1000, published)...)
				return slices.Contains(after, next) && slices.Contains(after, next+1)
			})
		})
	}
}
