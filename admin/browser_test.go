package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// TestBrowser runs each file in test/browser against an outbox or a deployment of its own.
func TestBrowser(t *testing.T) {
	if os.Getenv("OUTRIDER_TEST_BROWSER") == "" {
		t.Skip("run make test-browser")
	}
	for name, prefix := range map[string]string{"pages": "", "flows": "/tools/outbox", "input": "/outbox"} {
		t.Run(name, func(t *testing.T) {
			dsn := must(url.Parse(testdb.Postgres(t)))
			database := faults.NewProxy(t, dsn.Host)
			dsn.Host = database.Addr()
			outbox := newLiveOutbox(t, outrider.Postgres, dsn.String())
			if name == "pages" {
				outbox.startWorker(t)
				outbox.addStuckBatch(t, "upload <42>")
				must(outbox.tasks.Config().DB.Exec(`insert into outbox_task_schedules (name, task_type, cron, zone) values ('NightlyDigest', 'SendDigest', '0 3 * * *', 'Asia/Seoul')`))
			}
			console := http.StripPrefix(prefix, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()}))

			runBrowser(t, name, listen(t, console)+prefix, controls(outbox, database))
		})
	}
	for _, name := range []string{"scope", "questions"} {
		t.Run(name, func(t *testing.T) {
			d := newDeployment(t)
			runBrowser(t, name, d.console, d.controls())
		})
	}
}

func runBrowser(t *testing.T, name, console string, controls http.Handler) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "node", "--test-reporter=spec", "../test/browser/"+name+".test.mjs")
	cmd.Env = append(os.Environ(), "CONSOLE_URL="+console, "CONTROL_URL="+listen(t, controls))
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}

// controls lets a browser test act as the application, the destination and the network.
func controls(o *liveOutbox, database *faults.Proxy) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/destination/{state}", func(_ http.ResponseWriter, r *http.Request) { o.repaired.Store(r.PathValue("state") == "repaired") })
	mux.HandleFunc("/database/{state}", func(_ http.ResponseWriter, r *http.Request) {
		database.SetDown(r.PathValue("state") == "down")
		database.Cut()
	})
	mux.HandleFunc("/handler-errors", func(_ http.ResponseWriter, r *http.Request) { o.addHandlerErrors(r.Context(), "PENDING") })
	mux.HandleFunc("/delivered", func(w http.ResponseWriter, _ *http.Request) {
		for _, m := range o.sink.Messages() {
			fmt.Fprintln(w, m.Key)
		}
	})
	mux.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		var events []outrider.Event
		err := json.NewDecoder(r.Body).Decode(&events)
		if err == nil {
			err = o.add(r.Context(), events...)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}
