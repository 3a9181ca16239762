package rowstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/store"
)

// onRenewingLeases runs f on each server, and behind PgBouncer.
func onRenewingLeases(t *testing.T, stuckAfter time.Duration, f func(*testing.T, *proxiedLease)) {
	t.Helper()
	pooled := func(t testing.TB) *database {
		db := *onPostgres(t)
		db.dsn = testdb.NewPgBouncer(t, db.dsn).DSN
		return &db
	}
	for name, open := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "PgBouncer": pooled, "MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			table := eventsIn("UTC")
			table.StuckAfter = stuckAfter
			f(t, newProxiedLease(t, open(t), table))
		})
	}
}

func (l *proxiedLease) renew() {
	l.t.Helper()
	if r, err := l.session.Renew(l.t.Context(), []store.Lease{l.lease}); err != nil || len(r.Lost) > 0 {
		l.t.Fatalf("renewal = %+v, %v", r, err)
	}
}

func TestRoundTripsPerRenewal(t *testing.T) {
	t.Parallel()
	onRenewingLeases(t, time.Hour, func(t *testing.T, l *proxiedLease) {
		time.Sleep(3100 * time.Millisecond) // a pool would ping a connection that was idle for so long
		before := l.proxy.RoundTrips()
		l.renew()
		reading := l.proxy.RoundTrips() - before
		writing := l.proxy.RoundTripsOf(func() {
			l.db.exec(t, `update outbox_row_relays set expires_at = 1`)
			l.renew()
		})
		if reading != 1 || writing != 3 {
			t.Errorf("a renewal takes %d round trips, and %d if it writes; want 1 and 3", reading, writing)
		}
		l.proxy.Cut()
		l.renew()
	})
}

func TestRenewalSkipsLockedClaims(t *testing.T) {
	t.Parallel()
	onRenewingLeases(t, time.Second, func(t *testing.T, l *proxiedLease) {
		l.started("locked", "free")
		l.db.exec(t, `update outbox_events set locked_at = '2001-01-01'`)
		id := l.db.text(t, `select id from outbox_events where event_key = 'locked'`)
		application, err := l.db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer application.Rollback()
		if _, err := application.Exec(`update outbox_events set retry_count = 1 where id = '` + id + `'`); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, func() error { // the first refresh can prepare its statement
			before := l.proxy.RoundTrips()
			l.renew()
			roundTrips, refreshed := l.proxy.RoundTrips()-before, l.db.text(t, `select count(*) from outbox_events where locked_at > '2002-01-01'`)
			if roundTrips != 3 || refreshed != "1" {
				return fmt.Errorf("%s rows are refreshed after %d round trips, want 1 after 3", refreshed, roundTrips)
			}
			return nil
		})
	})
}
