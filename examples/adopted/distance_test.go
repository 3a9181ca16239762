package adopted_test

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/mystore"
)

// A slow webhook makes the relay release thousands of events in one commit.
func TestOrdersWithSlowWebhookAndDistantDatabase(t *testing.T) {
	t.Parallel()
	testkit.FullOnly(t, "rowstore counts the round trips of commits")
	testkit.Timed(t, "commits within the default lease_ttl")
	const events = 20_000
	for kind, server := range map[string]struct {
		create func(testing.TB) string
		open   func(dsn string) (*sql.DB, error)
	}{
		"postgres": {testdb.Postgres, func(dsn string) (*sql.DB, error) { return sql.Open("pgx", dsn) }},
		"mysql":    {testdb.MySQL, mystore.OpenDB},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			address, err := url.Parse(server.create(t))
			if err != nil {
				t.Fatal(err)
			}
			e := &example{t: t}
			if e.DB, err = server.open(address.String()); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = e.Close() })
			testdb.Script(t, e.DB, "orders/"+kind+".sql")
			values := make([]string, events)
			for i := range values {
				values[i] = fmt.Sprintf(`('%s', 'order', '%d', 'OrderPlaced', '{}', 'PENDING')`, outrider.NewID(), i)
			}
			e.exec(`insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status) values ` + strings.Join(values, `, `))

			var mu sync.Mutex
			requests, ids := 0, map[string]bool{}
			webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				ctxtime.Sleep(r.Context(), 200*time.Millisecond)
				mu.Lock()
				defer mu.Unlock()
				requests++
				ids[r.Header.Get("Webhook-Id")] = true
			}))
			t.Cleanup(webhook.Close)
			proxy := faults.NewProxy(t, address.Host)
			address.Host = proxy.Addr()
			e.configure("orders", "postgres:", kind+":", "{env: OUTRIDER_DB}", strconv.Quote(address.String()),
				"kafka:", "http:", `brokers: ["${KAFKA_BROKER:-127.0.0.1:9092}"]`, "allow: [127.0.0.1/32]", "order-events", webhook.URL,
				"sources:", "relay: {lease_ttl: 15s}\nsources:")
			e.command("migrate", "up")
			proxy.SetDelay(8 * time.Millisecond)

			began, stop := time.Now(), e.run()
			e.published("order_outbox", events)
			stop()
			mu.Lock()
			defer mu.Unlock()
			t.Logf("%d requests in %v", requests, time.Since(began).Round(time.Second))
			if len(ids) != events {
				t.Errorf("the webhook received %d events, want %d", len(ids), events)
			}
		})
	}
}
