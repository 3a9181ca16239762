package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestSkipEventThatAlwaysTimesOut(t *testing.T) {
	t.Parallel()
	for _, name := range testkit.Variants(t, "sqlite", "postgres", "mysql") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requests := make(chan string, 1000)
			endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				requests <- r.Header.Get("webhook-id")
				<-r.Context().Done()
			}))
			t.Cleanup(endpoint.Close)
			next := func() string {
				select {
				case id := <-requests:
					return id
				case <-time.After(limit):
					t.Fatal("no request arrived")
					return ""
				}
			}
			dsn := emptyDatabases[name](t)
			source := fmt.Sprintf("%s: {dsn: %q}", name, dsn)
			if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
				source = fmt.Sprintf("sqlite: {path: %q}", path)
			}
			mustRun(t, "migrate", "up", "--db", dsn)
			enqueue(t, dsn, 1)
			p := start(t, "run", "-c", writeConfig(t, fmt.Sprintf(`
listen: 127.0.0.1:0
sources: [{name: shop, %s}]
destinations:
- {name: hook, to: %q, from: earliest, slow_after: 10s, http: {allow: [127.0.0.1/32], timeout: 500ms}}
`, source, endpoint.URL)))
			defer p.end(t)
			defer p.signal(t, syscall.SIGKILL)
			p.wait(t, `msg=relaying`)

			id := next()
			mustRun(t, "skip", id, "--db", dsn)
			enqueue(t, dsn, 1)
			for next() == id { // until the next event of the same key is sent
			}
			if out := mustRun(t, "show", id, "--db", dsn); !strings.Contains(out, "DISCARDED") {
				t.Errorf("the event is not DISCARDED:\n%s", out)
			}
		})
	}
}
