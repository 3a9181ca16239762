package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestServerReportsLateTasksBesideEvents(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	r.migrate(t, "tasks")
	r.exec(t, `insert into outbox_tasks (task_type) values ('SendReceipt'), ('SendReceipt')`)
	events := fmt.Sprintf(`listen: off
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: orders, log: {}}]
admin: {listen: "127.0.0.1:0"}
`, strings.TrimPrefix(r.owner, "sqlite:"))
	awaitStatus := func(server, want string) {
		t.Helper()
		testkit.Eventually(t, func() error {
			if code, out, errs := runWithInput(t, "", "status", "--server", server); code != 0 || !strings.Contains(out+errs, want) || strings.Contains(out, "nothing is late") {
				return fmt.Errorf("status: exit code %d, want %q in:\n%s%s", code, want, out, errs)
			}
			return nil
		})
	}
	console := startServer(t, "console", "-c", writeConfig(t, events))
	awaitStatus(console, "tasks are waiting, and no worker has polled")

	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	t.Cleanup(app.Close)
	server := startServer(t, "run", "-c", writeConfig(t, events+
		fmt.Sprintf(`workers: [{name: mail, url: %q, http: {allow: [127.0.0.1/32]}, concurrency: 1, every: 1h, sla: {max_age: 1s}}]`, app.URL)))
	awaitStatus(server, "BREACHED")
	if code, out, _ := runWithInput(t, "", "doctor", "--server", server); code != exitFailed || !strings.Contains(out, "sla-exceeded") {
		t.Errorf("doctor: exit code %d, want sla-exceeded in:\n%s", code, out)
	}
	if _, page := get(t, server+"/"); !strings.Contains(page, "Tasks are late") || strings.Contains(page, "Nothing is late") {
		t.Errorf("the overview does not agree with the tasks:\n%s", page)
	}

	r.exec(t, `alter table outbox_tasks rename column task_type to renamed`)
	awaitStatus(console, "warning: the report omits the tasks of source shop")
}
