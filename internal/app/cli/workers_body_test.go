package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestTaskBodyWithoutPayloadColumn(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"no_payload: false": `^\{"id":"[-0-9a-f]{36}","row":"7","aggregate_id":"site-1"\}$`,
		"no_payload: true":  `^\{\}$`,
		"payload: body":     `^\{\}$`,
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			var received atomic.Pointer[[]byte]
			app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body) // the comparison below detects a partial body
				received.Store(&body)
			}))
			t.Cleanup(app.Close)
			dsn := emptySQLite(t)
			file := writeConfig(t, fmt.Sprintf(`listen: 127.0.0.1:0
sources: [{name: shop, sqlite: {path: %q}, table: {name: jobs, aggregate_id: site, attempts: tries, claimed_at: tried_at, zone: UTC,
  status: {publishing: RUNNING, failed: FAILED}, %s}}]
workers: [{name: classify, url: %q, http: {allow: [127.0.0.1/32]}}]`, strings.TrimPrefix(dsn, "sqlite:"), setting, app.URL))
			var db retentionDB
			db.connect(t, dsn)
			db.exec(t, `create table jobs (id integer primary key, site text, body text, status text, tries integer, tried_at text)`)
			db.exec(t, `insert into jobs (id, site, status) values (7, 'site-1', 'PENDING')`)
			mustRun(t, "migrate", "up", "-c", file)
			p := startRetentionRelay(t, file)
			testkit.Until(t, "the task has run", func() bool { return received.Load() != nil })
			p.stop(t)
			if body := *received.Load(); !regexp.MustCompile(want).Match(body) {
				t.Errorf("the body is %s, want %s", body, want)
			}
		})
	}
}
