package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestWorkerBehindALoginPage(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!DOCTYPE html><title>Sign in</title>")
	}))
	t.Cleanup(proxy.Close)
	for name, c := range map[string]struct{ setting, completed string }{
		"default":         {"", "0"},
		"rejecting pages": {"reject_pages: true", "0"},
		"accepting pages": {"reject_pages: false", "1"},
		"expecting pages": {"answer_type: text/html", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAdoption(t, "sqlite", "jobs", richJobs)
			setenv(t, "WEBHOOK_SECRET", "whsec_"+strings.Repeat("a", 44))
			file := filepath.Join(t.TempDir(), "outrider.yaml")
			mustRun(t, "init", "-c", file, "--db", a.dsn, "--task-url", proxy.URL)
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			file = writeConfig(t, strings.Replace(strings.Replace(string(text), "    http:\n", "    http:\n      "+c.setting+"\n", 1), "127.0.0.1:9477", `"off"`, 1))
			mustRun(t, "migrate", "up", "-c", file)
			a.exec(t, insertTask)

			p := start(t, "run", "-c", file)
			if c.completed == "0" {
				testkit.Until(t, "status names the page", func() bool { return strings.Contains(mustRun(t, "status", "-c", file), "200 with an HTML page") })
				wantOutput(t, mustRun(t, "explain", "1", "-c", file), "Sign in")
			} else {
				testkit.Until(t, "the task completes", func() bool { return a.value(t, "select status from outbox_tasks") == "DONE" })
			}
			p.signal(t, os.Interrupt)
			p.end(t)
			if got := a.value(t, "select count(*) from outbox_tasks where status = 'DONE'"); got != c.completed {
				t.Errorf("%s tasks are completed, want %s", got, c.completed)
			}
		})
	}
}
