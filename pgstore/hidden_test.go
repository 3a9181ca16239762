package pgstore_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// Row security is turned on while a relay runs as a role of its own. It would hide events
// from it without a word, and the position would pass them: instead the relay says so, and
// sends them when it may see them again.
func TestRowSecurityHidesNothing(t *testing.T) {
	owner, db := open(t, pgstore.Config{})
	s, role := asRole(t, owner, db)
	sk := memsink.New(memsink.Config{})
	r, _ := relaying(t, s, sk, relay.Config{Grace: 3 * time.Second})
	insert(t, db, "a", "before")
	arrive(t, sk, 1, "before")
	execAll(t, db, `alter table outbox_events enable row level security`)
	insert(t, db, "a", "one", "two", "three")
	testkit.Until(t, "the relay says so", func() bool { return r.Health().StoreHint != "" })
	execAll(t, db, `alter role `+role+` bypassrls`)
	insert(t, db, "a", "after")
	arrive(t, sk, 5, "all")
}

// A reading waits for the lock of a partition that is being detached. Whatever isolation
// the database begins with, the look behind it sees that the partition has gone, and
// nothing of it counts as done.
func TestDetachedWhateverTheIsolation(t *testing.T) {
	for _, isolation := range []string{"read committed", "repeatable read", "serializable"} {
		t.Run(isolation, func(t *testing.T) {
			owner, db := twoPartitions(t, pgstore.Config{}, 30)
			execAll(t, db, `do $$ begin execute format('alter database %I set default_transaction_isolation = %L', current_database(), '`+isolation+`'); end $$`)
			s, err := pgstore.Open(t.Context(), pgstore.Config{DSN: dsnOf(owner), PartitionSize: 1000})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			ses, err := s.Join(t.Context(), store.JoinParams{Relay: "a", TTL: time.Minute, Grace: time.Second,
				Destinations: []store.Destination{{Name: "d"}}})
			if err != nil {
				t.Fatal(err)
			}
			defer pgstore.Kill(ses)
			l := acquire(t, ses)
			published := func(outrider.Record) store.Outcome { return store.Outcome{State: store.Published} }
			if got := serve(t, ses, l, 10, published); len(got) != 10 { // a window of three pages
				t.Fatalf("got rows %v", got)
			}
			tx, err := db.BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer tx.Rollback() // nothing to roll back after the commit
			if _, err := tx.ExecContext(t.Context(), detachOldest); err != nil {
				t.Fatal(err)
			}
			done := make(chan struct{})
			go func() {
				defer close(done)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if c, err := ses.Claim(ctx, store.ClaimParams{Lease: l, MaxRecords: 10, MaxBytes: 1 << 20}); err == nil {
					ses.Forget(c)
				}
			}()
			untilTrue(t, db, "the claim to wait", `select exists (select from pg_locks where relation = 'outbox_events'::regclass and not granted)`)
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			<-done
			execAll(t, db, attachOldest)
			if got := serve(t, ses, l, 1000, published); len(got) != 20 {
				t.Errorf("%d of the 20 that were pending came when the partition was back", len(got))
			}
		})
	}
}

// Two relays share the lanes. Beside many events of one key, more than one statement goes
// over, those of others are found: the one that has none of the many gets past them.
func TestFewBesideManyOfOtherLanes(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	pgstore.Reach(s, 100)
	sk := memsink.New(memsink.Config{})
	cfg := relay.Config{Grace: time.Second, MaxRecords: 50}
	a, _ := relaying(t, s, sk, cfg)
	b, _ := relaying(t, s, sk, cfg)
	testkit.Until(t, "both have lanes", func() bool {
		x, y := a.Health(), b.Health()
		return len(x.Destinations) == 1 && len(y.Destinations) == 1 && x.Destinations[0].Lanes == 32 && y.Destinations[0].Lanes == 32
	})
	const many, few = 5000, 20
	execAll(t, db, fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type)
		select 'order', case when i <= %d then 'bulk' else 'k' || i end, 'Placed' from generate_series(1, %d) i`, many, many+few))
	arrive(t, sk, many+few, "all")
}
