package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestAdoptTasksLacksOnlyTheURL(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "website_category_classification_outbox", "select 1")
	testdb.Script(t, a.db, "../../../examples/adopted/websites/mysql.sql")
	a.exec(t, "insert into "+a.table+` (id, website_id, status, attempt_count, created_at, version) values ('0123456789abcdef', 'fedcba9876543210', 'PENDING', 0, now(), 0)`)
	setenv(t, "OUTRIDER_DSN", a.dsn)
	setenv(t, "WEBHOOK_SECRET", "whsec_"+strings.Repeat("a", 44))
	var calls atomic.Int32
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if calls.Add(1); r.Header.Get("Webhook-Signature") == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer endpoint.Close()
	mustRun(t, "config", "validate", "-c", writeConfig(t, mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--to", endpoint.URL)))

	text := "listen: \"off\"\n" + mustRun(t, "adopt", "--db", a.dsn, "--table", a.table)
	for _, key := range []string{"secrets", "concurrency", "retry_delay", "max_attempts", "stuck_after"} {
		if !strings.Contains(text, "  "+key+": ") {
			t.Errorf("%s is missing:\n%s", key, text)
		}
	}
	var problem strings.Builder
	if runCommand(t.Context(), t, []string{"config", "validate", "-c", writeConfig(t, text)}, strings.NewReader(""), io.Discard, &problem) == exitOK || !strings.Contains(problem.String(), "workers[0].url") {
		t.Errorf("without a URL: %s", &problem)
	}
	file := writeConfig(t, strings.Replace(text, "url:", "url: "+endpoint.URL, 1))
	if out := mustRun(t, "adopt", "--preview", "-c", file, "--table", a.table); strings.Contains(out, "# tasks:") {
		t.Errorf("the preview recommends a worker, although there is one:\n%s", out)
	}
	mustRun(t, "migrate", "up", "-c", file)
	p := start(t, "run", "-c", file)
	testkit.Until(t, "the task is completed", func() bool { return a.value(t, "select status from "+a.table) == "COMPLETED" })
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK || calls.Load() != 1 {
		t.Errorf("exit %d after %d calls:\n%s", code, calls.Load(), p.said())
	}
}
