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
