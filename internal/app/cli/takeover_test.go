package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// The old relay loses its database while its first request is in flight. The
// response arrives after the new relay has taken over.
func TestNoRequestAfterTakeover(t *testing.T) {
	testkit.Timed(t, "a takeover after the grace period")
	t.Parallel()
	for driver, database := range map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			dsn := database(t)
			mustRun(t, "migrate", "up", "--db", dsn)
			enqueue(t, dsn, 60)
			proxied, err := url.Parse(dsn)
			if err != nil {
				t.Fatal(err)
			}
			proxy := faults.NewProxy(t, proxied.Host)
			proxied.Host = proxy.Addr()

			var oldRequests atomic.Int32
			var once sync.Once
			sending, takenOver := make(chan struct{}), make(chan struct{})
			endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if r.URL.Path == "/new" {
					once.Do(func() { close(takenOver) })
				} else if oldRequests.Add(1) == 1 {
					close(sending)
				}
				select {
				case <-takenOver:
				case <-r.Context().Done():
				}
			}))
			t.Cleanup(endpoint.Close)
			runUntil := func(dsn, path string, reached <-chan struct{}) *process {
				p := start(t, "run", "-c", writeVerbatim(t, fmt.Sprintf(`
listen: 127.0.0.1:0
relay: {soft_timeout: 1s, settle_timeout: 1s}
sources: [{name: shop, %s: {dsn: %q}}]
destinations:
- {name: hook, to: %q, from: earliest, slow_after: 20s, http: {allow: [127.0.0.1/32], max_per_host: 1}}
`, driver, dsn, endpoint.URL+path)))
				p.wait(t, `msg=relaying`)
				select {
				case <-reached:
				case <-time.After(limit):
					t.Fatalf("no request arrived:\n%s", p.said())
				}
				return p
			}

			old := runUntil(proxied.String(), "/old", sending)
			proxy.SetDown(true)
			for _, p := range []*process{old, runUntil(dsn, "/new", takenOver)} {
				p.signal(t, syscall.SIGTERM)
				p.end(t)
			}
			if n := oldRequests.Load(); n != 1 {
				t.Errorf("the old relay made %d requests, want 1", n)
			}
		})
	}
}
