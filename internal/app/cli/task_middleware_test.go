package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestWorkerBehindMiddleware(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		response              int
		body, status, finding string
	}{
		"CORS":        {204, "", "such as CORS", "endpoint-schedules-unread"},
		"wrong host":  {400, "<!doctype html><title>Bad Request (400)</title>", "route and host", "endpoint-not-found"},
		"wrong route": {405, "", "route and host", "probe-unanswered"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var repaired atomic.Bool
			app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if repaired.Load() {
					w.Header().Set("Outrider-Probe", "1")
					return
				}
				w.WriteHeader(c.response)
				fmt.Fprint(w, c.body)
			}))
			t.Cleanup(app.Close)
			a := newAdoption(t, "sqlite", "jobs", richJobs)
			file := writeConfig(t, fmt.Sprintf(`listen: "off"
sources: [{name: s, sqlite: {path: %q}}]
workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, retry_delay: 1s, max_attempts: 1, endpoint_schedules: true}]
`, strings.TrimPrefix(a.dsn, "sqlite:"), app.URL))
			mustRun(t, "migrate", "up", "--set", "tasks,ops", "-c", file)
			for range 5 {
				a.exec(t, insertTask)
			}

			p := start(t, "run", "-c", file)
			reported := func() bool { return strings.Contains(mustRun(t, "status", "-c", file), c.status) }
			testkit.Until(t, "status names the cause", reported)
			findings := slices.DeleteFunc(doctorFindings(t, "-c", file), func(f ops.Finding) bool { return f.Code != c.finding })
			if len(findings) != 1 {
				t.Errorf("want %s once, got %+v", c.finding, findings)
			}
			repaired.Store(true)
			testkit.Until(t, "the tasks complete, and the report ends", func() bool {
				return a.value(t, "select count(*) from outbox_tasks where status = 'DONE' and attempts = 1") == "5" && !reported()
			})
			p.signal(t, os.Interrupt)
			p.end(t)
		})
	}
}
