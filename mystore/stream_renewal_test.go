package mystore_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

func TestRoundTripsPerRenewal(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		u, err := url.Parse(db.dsn)
		if err != nil {
			t.Fatal(err)
		}
		proxy, proxied := faults.NewProxy(t, u.Host), *db
		u.Host = strings.Replace(proxy.Addr(), "127.0.0.1", u.Hostname(), 1) // TLS verifies the name
		proxied.dsn = u.String()
		o := db.own(t, proxied.openStream(t, mystore.Config{}))
		renew := func() {
			if r, err := o.session.Renew(t.Context(), []store.Lease{o.lease}); err != nil || len(r.Lost) > 0 {
				t.Fatalf("renewal = %+v, %v", r, err)
			}
		}
		reading, writing := proxy.RoundTripsOf(renew), proxy.RoundTripsOf(func() {
			db.exec(t, `update outbox_stream_leases set expires_at = 1`)
			renew()
		})
		if reading != 1 || writing != 3 {
			t.Errorf("a renewal takes %d round trips, and %d if it writes; want 1 and 3", reading, writing)
		}
	})
}
