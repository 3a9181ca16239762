package pgstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// A relay doubles the limit of a commit after each timeout, which the server's own limit must not undo.
func TestLongDeadlineLiftsTheStatementTimeout(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, db := open(t, pgstore.Config{DSN: testdb.Postgres(t)})
	ses, err := s.Join(t.Context(), store.JoinParams{Relay: "relay", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}}})
	check(ses, err)
	t.Cleanup(func() { _ = ses.Leave(context.WithoutCancel(t.Context())) })
	leases, err := ses.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	check(leases, err)
	check(db.ExecContext(t.Context(), `create table timeouts (n serial, setting text default current_setting('statement_timeout'));
		create function note() returns trigger language plpgsql as $$ begin insert into timeouts default values; return new; end $$;
		create trigger note before update on outbox_leases for each row execute function note()`))

	for _, c := range []struct {
		limit time.Duration
		want  string
	}{{2 * time.Minute, "0"}, {time.Minute, "1min"}} {
		check(db.ExecContext(t.Context(), `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', $1, 'Placed')`, c.want))
		var claim *store.Claim
		testkit.Until(t, "the event is claimed", func() bool {
			claim, err = ses.Claim(t.Context(), store.ClaimParams{Lease: leases[0], MaxRecords: 1, MaxBytes: 1 << 20})
			check(claim, err)
			return len(claim.Records) > 0
		})
		ctx, cancel := context.WithTimeout(t.Context(), c.limit)
		t.Cleanup(cancel)
		check(nil, ses.Commit(ctx, store.CommitParams{Lease: leases[0], Start: []*store.Claim{claim}}))
		var got string
		check(nil, db.QueryRowContext(ctx, `select setting from timeouts order by n desc limit 1`).Scan(&got))
		if got != c.want {
			t.Errorf("with a limit of %v, the commit had the timeout %q", c.limit, got)
		}
	}
}
