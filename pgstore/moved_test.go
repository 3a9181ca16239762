package pgstore_test

import (
	"database/sql"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// The address of a database comes to mean a copy of it in another cluster, under a
// relay that goes on: restored from a dump, or replicated and switched over. Its
// transaction ids say something else there, so nothing is read or settled by them, and
// the relay says what to do; once that is done it goes on by itself.
func TestClusterChangesUnderARelay(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	sk := memsink.New(memsink.Config{})
	r, _ := relaying(t, s, sk, relay.Config{Grace: 500 * time.Millisecond})
	insert(t, db, "a", "before")
	arrive(t, sk, 1, "before")
	testkit.Until(t, "it is settled", func() bool {
		st, err := s.Status(t.Context())
		return err == nil && st.Destinations[0].Publishing.N+st.Destinations[0].Pending.N == 0
	})
	var system string
	if err := db.QueryRow(`select system_identifier from outbox_source`).Scan(&system); err != nil {
		t.Fatal(err)
	}
	// The relay locks these tables in another order, so waiting for them could deadlock.
	var tx *sql.Tx
	testkit.Until(t, "the table locks", func() bool {
		var err error
		if tx, err = db.Begin(); err != nil {
			t.Fatal(err)
		}
		if _, err = tx.Exec(`lock table outbox_leases, outbox_events, outbox_source in access exclusive mode nowait`); err != nil {
			_ = tx.Rollback()
		}
		return err == nil
	})
	defer tx.Rollback() // nothing to roll back after the commit
	for _, query := range []string{
		`update outbox_source set system_identifier = '1'`,
		`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('thing', 'a', 'T', '{}')`,
		`select pg_terminate_backend(pid, 10000) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()`,
	} {
		if _, err := tx.Exec(query); err != nil {
			t.Fatalf("%s: %v", query, err)
		}
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the relay says that this is another cluster", func() bool {
		h := r.Health()
		return strings.Contains(h.StoreError, "another cluster") && strings.Contains(h.StoreHint, "rebase") && h.Starved
	})
	if n := len(sk.Messages()); n != 1 {
		t.Errorf("%d messages were sent by positions of another cluster", n-1)
	}
	if _, err := db.Exec(`update outbox_source set system_identifier = $1`, system); err != nil {
		t.Fatal(err)
	}
	arrive(t, sk, 2, "when the positions belong to the cluster again")
}

// A lease whose lanes get no events stands at a place that is written now and then: who
// has it next does not begin at the first event of all.
func TestIdleLeaseIsWritten(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	ctx := t.Context()
	ses, err := s.Join(ctx, store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Minute, Destinations: []store.Destination{{Name: "main"}}})
	if err != nil {
		t.Fatal(err)
	}
	leases, err := ses.Acquire(ctx, store.AcquireParams{Destination: "main", Lanes: 64})
	if err != nil || len(leases) != 1 {
		t.Fatalf("acquired %v, %v", leases, err)
	}
	stands := func() (xmax int64) {
		t.Helper()
		p := store.ClaimParams{Lease: leases[0], MaxRecords: 10, MaxBytes: 1 << 20}
		if c, err := ses.Claim(ctx, p); err != nil || len(c.Records) > 0 {
			t.Fatalf("claim: %+v, %v", c, err)
		}
		if err := db.QueryRow(`select pg_snapshot_xmax(base)::text::bigint from outbox_leases`).Scan(&xmax); err != nil {
			t.Fatal(err)
		}
		return xmax
	}
	first := stands()
	if again := stands(); again != first {
		t.Errorf("each idle look is written: it stood at %d, and stands at %d", first, again)
	}
	if _, err := db.Exec(`create temporary table burn (i int); do $$ begin
		for i in 1..10100 loop
			begin insert into burn values (i); exception when others then null; end;
		end loop; end $$`); err != nil {
		t.Fatal(err)
	}
	if last := stands(); last < first+10_000 {
		t.Errorf("10,000 transactions later it stands at %d, as at %d", last, first)
	}
}
