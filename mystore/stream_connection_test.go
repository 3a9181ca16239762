package mystore_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

func TestClosedPinnedConnectionsFailNoCall(t *testing.T) {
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

		proxy.Cut()
		o.check(o.stream.Maintain(t.Context()))

		proxy.Cut()
		renewal, err := o.session.Renew(t.Context(), []store.Lease{o.lease})
		if err != nil || len(renewal.Lost) > 0 {
			t.Fatalf("renewal = %+v, %v", renewal, err)
		}
		o.insert("a1")
		o.expect(store.Fresh, "a1")
	})
}
