package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestWorkerBehindALoginPage(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!DOCTYPE html><title>Sign in</title>")
	}))
	t.Cleanup(proxy.Close)
	if section, err := config.WorkerSection("db", proxy.URL, 3, time.Minute); err != nil || !strings.Contains(section.Text, "reject_pages: true") {
		t.Errorf("adopt writes %s (%v)", section.Text, err)
	}
	for name, c := range map[string]struct {
		remove, status, explain string
		completed               string
	}{
		"new file":      {"", "200 with an HTML page", "Sign in", "0"},
		"existing file": {"reject_pages: true", "1 task was completed by an HTML page", "the handler may not have run", "1"},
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
			file = writeConfig(t, strings.Replace(strings.Replace(string(text), c.remove, "", 1), "127.0.0.1:9477", `"off"`, 1))
			mustRun(t, "migrate", "up", "-c", file)
			a.exec(t, insertTask)

			p := start(t, "run", "-c", file)
			p.wait(t, "an HTML page")
			testkit.Until(t, "status names the page", func() bool { return strings.Contains(mustRun(t, "status", "-c", file), c.status) })
			wantOutput(t, mustRun(t, "explain", "1", "-c", file), c.explain)
			p.signal(t, os.Interrupt)
			p.end(t)
			if got := a.value(t, "select count(*) from outbox_tasks where status = 'DONE'"); got != c.completed {
				t.Errorf("%s tasks are completed, want %s", got, c.completed)
			}
		})
	}
}
