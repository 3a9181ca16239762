package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestDeferredTaskIsVisible(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "outbox_tasks", "select 1")
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer endpoint.Close()
	file := writeConfig(t, fmt.Sprintf(`listen: "off"
sources: [{name: shop, postgres: {dsn: %q}}]
workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, retry_delay: 1h}]
`, a.dsn, endpoint.URL))
	mustRun(t, "migrate", "up", "-c", file)
	a.exec(t, "insert into outbox_tasks (task_type, created_at) values ('A', now() - interval '1 day')")
	p := start(t, "run", "-c", file)
	testkit.Until(t, "the task is deferred", func() bool { return a.value(t, "select count(*) from outbox_tasks where available_at > now()") == "1" })
	p.signal(t, syscall.SIGTERM)
	p.end(t)

	if out := mustRun(t, "status", "-c", file); !strings.Contains(out, "BREACHED") {
		t.Errorf("the task's age is ignored:\n%s", out)
	}
	if out := mustRun(t, "explain", "1", "-c", file); !strings.Contains(out, "Gateway") {
		t.Errorf("the response is missing:\n%s", out)
	}
	a.exec(t, "update outbox_tasks set available_at = now()")
	if out := mustRun(t, "explain", "1", "-c", file); !regexp.MustCompile(`delivered\? +maybe`).MatchString(out) {
		t.Errorf("the endpoint may have run the task:\n%s", out)
	}
}

func TestHoldHasItsErrorOnATableWithoutDueTimes(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "website_category_classification_outbox", "select 1")
	testdb.Script(t, a.db, "../../../examples/adopted/websites/mysql.sql")
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3600")
		http.Error(w, "insufficient_quota", http.StatusTooManyRequests)
	}))
	defer endpoint.Close()
	file := writeConfig(t, fmt.Sprintf(`listen: "off"
sources: [{name: shop, mysql: {dsn: %q}, table: {name: %s, type: =Classify, order: [created_at], created_at: created_at, aggregate_id: website_id,
  status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED}, attempts: attempt_count, error: last_error_message, claimed_at: attempted_at, version: version}}]
workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, retry_delay: 1m}]
`, a.dsn, a.table, endpoint.URL))
	mustRun(t, "migrate", "up", "-c", file)
	for range 5 {
		a.exec(t, "insert into "+a.table+" values (random_bytes(16), random_bytes(16), 'PENDING', 0, null, null, now(), 0)")
	}
	const want = "\n  - the endpoint returned 429 Too Many Requests: insufficient_quota\n"
	p := start(t, "run", "-c", file)
	testkit.Until(t, "the hold has its error", func() bool { return strings.Contains(mustRun(t, "status", "-c", file), want) })
	p.signal(t, syscall.SIGTERM)
	p.end(t)

	a.exec(t, "update "+a.table+" set attempted_at = attempted_at - interval 2 hour")
	wantOutput(t, mustRun(t, "status", "-c", file), "type Classify are held", want)
}
