package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestLogQuotesNoPayload(t *testing.T) {
	t.Parallel()
	const debug = "log: {level: debug}\n"
	for name, c := range map[string]struct {
		settings string
		whole    int
	}{"default": {}, "debug": {debug, 2}, "debug with a masking rule": {debug + `admin: {listen: "127.0.0.1:0", mask: {fields: [email]}}`, 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log, whole := logOfRejections(t, c.settings), 0
			for line := range strings.Lines(log) {
				if strings.Contains(line, "zuzanna") {
					if whole++; !strings.Contains(line, "level=DEBUG") {
						t.Errorf("a record above the debug level has the payload: %s", line)
					}
				}
			}
			if whole != c.whole || strings.Count(log, "422 Unprocessable Entity: [masked]") < 2 {
				t.Errorf("want the status twice, and %d whole errors:\n%s", c.whole, log)
			}
		})
	}
}

// logOfRejections returns the log of a relay whose endpoint rejects and quotes an event and a task.
func logOfRejections(t *testing.T, settings string) string {
	t.Helper()
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		http.Error(w, string(request), http.StatusUnprocessableEntity)
	}))
	t.Cleanup(app.Close)
	path := filepath.Join(t.TempDir(), "shop.db")
	var db retentionDB
	db.connect(t, "sqlite:"+path)
	file := writeConfig(t, fmt.Sprintf(`listen: 127.0.0.1:0
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: hook, to: %[2]q, from: earliest, http: {allow: [127.0.0.1/32]}}]
workers: [{name: mail, url: %[2]q, http: {allow: [127.0.0.1/32]}}]
`, path, app.URL)+settings+"\n")
	mustRun(t, "migrate", "up", "-c", file)
	const payload = `'{"email":"zuzanna@example.com"}'`
	db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', `+payload+`)`)
	db.exec(t, `insert into outbox_tasks (task_type, payload) values ('mail', `+payload+`)`)

	p := startRetentionRelay(t, file)
	testkit.Until(t, "both failures are logged", func() bool {
		return strings.Contains(p.said(), "event marked FAILED") && strings.Contains(p.said(), "task marked FAILED")
	})
	p.stop(t)
	if db.count(t, `outbox_exceptions where message like '%zuzanna%'`)+db.count(t, `outbox_tasks where error like '%zuzanna%'`) != 2 {
		t.Error("the stored errors do not have the response")
	}
	return p.said()
}
