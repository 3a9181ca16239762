package pgstore_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

func TestRoundTripsPerRenewal(t *testing.T) {
	t.Parallel()
	for _, route := range []string{"direct", "pooled"} {
		t.Run(route, func(t *testing.T) {
			t.Parallel()
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dsn := reusedOutbox(t)
			_, db := openMigrated(t, pgstore.Config{DSN: dsn})
			if route == "pooled" {
				dsn = testdb.NewPgBouncer(t, dsn).DSN
			}
			address, err := url.Parse(dsn)
			check(err)
			proxy := faults.NewProxy(t, address.Host)
			address.Host = proxy.Addr()
			s, _ := openMigrated(t, pgstore.Config{DSN: address.String()})
			session, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "d"}}})
			check(err)
			defer func() { check(session.Leave(t.Context())) }()
			lease := acquire(t, session)

			// The times are the minutes until the lease and the relay's row expire. Requests can last for 40.
			for _, test := range []struct{ before, after, roundTrips int }{{42, 42, 1}, {39, 60, 2}} {
				roundTrips := proxy.RoundTripsOf(func() {
					_, err := db.Exec(`with r as (update outbox_relays set expires_at = now() + make_interval(mins => $1))
						update outbox_leases set expires_at = now() + make_interval(mins => $1)`, test.before)
					check(err)
					_, err = session.Renew(t.Context(), []store.Lease{lease})
					check(err)
				})
				var ofLease, ofRelay int
				check(db.QueryRow(`select ceil(extract(epoch from l.expires_at - now()) / 60), ceil(extract(epoch from r.expires_at - now()) / 60)
					from outbox_leases l, outbox_relays r`).Scan(&ofLease, &ofRelay))
				if roundTrips != test.roundTrips || ofLease != test.after || ofRelay != test.after {
					t.Errorf("%d round trips leave %d and %d minutes, want %+v", roundTrips, ofLease, ofRelay, test)
				}
			}
		})
	}
}

// The open transaction stands for a commit that extends the lease and then fails.
func TestRenewalPromisesNoMoreThanALockedLeaseHas(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, db := openMigrated(t, pgstore.Config{DSN: reusedOutbox(t)})
	session, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "d"}}})
	check(session, err)
	defer func() { check(nil, session.Leave(t.Context())) }()
	leases := []store.Lease{acquire(t, session)}
	renew := func(wantMinutes int) {
		t.Helper()
		var began, expiry time.Time
		check(nil, db.QueryRow(`select now()`).Scan(&began))
		r, err := session.Renew(t.Context(), leases)
		check(r, err)
		check(nil, db.QueryRow(`select expires_at from outbox_leases`).Scan(&expiry))
		if left := max(0, expiry.Sub(began)); len(r.Lost) > 0 || 40*time.Minute-r.Shortfall > left || int(r.Shortfall.Minutes()) != wantMinutes {
			t.Errorf("renewal = %+v with %v left, want a shortfall of %d minutes", r, left, wantMinutes)
		}
	}
	for left, shortfall := range map[int]int{42: 0, 39: 1, 5: 35, -5: 40} {
		check(db.Exec(`update outbox_leases set expires_at = now() + make_interval(mins => $1)`, left))
		commit, err := db.Begin()
		check(commit, err)
		check(commit.Exec(`update outbox_leases set expires_at = now() + interval '1 hour'`))
		renew(shortfall)
		check(nil, commit.Rollback())
		renew(0)
	}
}
