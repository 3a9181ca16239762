package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestQueuedTasksAndLimitsAsWritten(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	r.migrate(t, "tasks")
	r.exec(t, `insert into outbox_tasks (task_type, group_key) values ('Export', 'acme')`+strings.Repeat(`, ('Export', 'acme')`, 60))
	app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(app.Close)
	file := writeConfig(t, fmt.Sprintf(`listen: 127.0.0.1:0
metrics: {sample_every: 1s}
sources: [{name: shop, sqlite: {path: %q}}]
workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, sla: {max_age: 1s}, types: [{name: Export, group_rate: 2/120m}]}]
admin: {listen: "127.0.0.1:0"}`, strings.TrimPrefix(r.owner, "sqlite:"), app.URL))
	if out := mustRun(t, "config", "validate", "-c", file); !strings.Contains(out, "\n  group_rate of type Export: tasks start evenly, at most 2 per 2 hours in each group\n") {
		t.Errorf("the limit is not stated:\n%s", out)
	}
	server := startServer(t, "run", "-c", file)
	want := regexp.MustCompile(`(?s)60 tasks of type Export in group "acme" wait on group_rate: 2/120m.*\n  group acme +60 +group_rate: 2/120m +in about 2d12h\n`)
	for _, flag := range []string{"--config=" + file, "--server=" + server} {
		testkit.Eventually(t, func() error {
			if out := mustRun(t, "status", flag); !want.MatchString(out) {
				return fmt.Errorf("status %s:\n%s", flag, out)
			}
			return nil
		})
		if out := mustRun(t, "status", flag, "-o", "json"); !strings.Contains(out, `"where": "state:pending type:Export group:acme"`) {
			t.Errorf("status %s:\n%s", flag, out)
		}
	}
}
