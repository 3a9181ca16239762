package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// addWaiting leaves three events whose next attempt is an hour away, and no running relay.
func addWaiting(t *testing.T, r *retentionDB) {
	t.Helper()
	r.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
		values ('order', '1', 'Paid', '{}'), ('order', '2', 'Paid', '{}'), ('order', '3', 'Paid', '{}')`)
	log := slog.New(slog.DiscardHandler)
	c, err := alldrivers.Link(config.Adhoc(r.relay, ""))
	if err != nil {
		t.Fatal(err)
	}
	st, err := drivers.OpenStore(t.Context(), c.Sources[0], log)
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	missing := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, Err: errors.New("no such topic")}
	}})
	engine, err := relay.New(patient.Relay(relay.Config{Store: st, Logger: log, Destinations: []relay.Destination{
		{Name: "orders", Sink: missing, Retry: relay.Retry{Immediate: -1, Base: time.Hour, Cap: time.Hour}}}}))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = engine.Run(ctx) })
	testkit.Until(t, "three events wait", func() bool { return threeFailing.MatchString(mustRun(t, "status", "--db", r.owner)) })
}

var threeFailing = regexp.MustCompile(`3 events for orders \(Paid\) (are|have been) failing.*: no_target: `)

// followFailures runs the command that failures suggests, twice.
func followFailures(t *testing.T, on ...string) {
	t.Helper()
	for _, command := range []string{"status", "failures", "top --once", "explain 1"} {
		if out := mustRun(t, append(strings.Fields(command), on...)...); !threeFailing.MatchString(out) {
			t.Errorf("%s does not name the cause:\n%s", command, out)
		}
	}
	retry := "retry --waiting --destination orders --class no_target"
	for _, step := range [][2]string{
		{"failures", "next: outrider " + retry},
		{"retry --waiting --class auth", "have the error classes: no_target"},
		{retry, "3 events: due now"},
		{retry, "no matching event waits"},
	} {
		if out := mustRun(t, append(strings.Fields(step[0]), on...)...); !strings.Contains(out, step[1]) {
			t.Errorf("%s: want %q in:\n%s", step[0], step[1], out)
		}
	}
}

// The role has only the privileges of a relay, and the ops tables are missing.
func TestRetryWaitingWithoutOpsTables(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		addWaiting(t, r)
		followFailures(t, "--db", r.relay)
		wantFailure(t, exitUsage, "cannot be used with", "retry", "--waiting", "--all", "--db", r.relay)
		wantFailure(t, exitUsage, "unknown destination", "retry", "--waiting", "--destination", "ordrs", "--db", r.relay)
	})
}

func TestRetryWaitingByServer(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	addWaiting(t, r)
	server := startServer(t, "console", "-c", writeConfig(t, fmt.Sprintf(`listen: off
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: orders, log: {}}]
admin: {listen: "127.0.0.1:0"}`, strings.TrimPrefix(r.owner, "sqlite:"))))
	followFailures(t, "--server", server)
	if out := mustRun(t, "audit", "list", "--server", server); !strings.Contains(out, "retry.waiting") {
		t.Errorf("the retry is not audited:\n%s", out)
	}
}

func TestServerReportsFailingTasksBesideEvents(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	r.migrate(t, "tasks")
	r.exec(t, `insert into outbox_tasks (task_type, payload) values ('SendReceipt', '{}')`)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }))
	t.Cleanup(app.Close)
	server := startServer(t, "run", "-c", writeConfig(t, fmt.Sprintf(`listen: off
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: orders, log: {}}]
workers: [{name: mail, url: %q, http: {allow: [127.0.0.1/32]}, retry_delay: 1h}]
admin: {listen: "127.0.0.1:0"}`, strings.TrimPrefix(r.owner, "sqlite:"), app.URL)))
	testkit.Until(t, "status names the error of the task", func() bool {
		_, out, _ := runWithInput(t, "", "status", "--server", server)
		return regexp.MustCompile(`1 task (is|has been) failing`).MatchString(out) && strings.Contains(out, "next: outrider failures --server "+server+" --tasks")
	})
	want := "outrider retry --waiting --destination mail --class refused --server " + server + " --tasks"
	if _, out, _ := runWithInput(t, "", "doctor", "--server", server); !strings.Contains(out, want) {
		t.Errorf("doctor does not suggest %q:\n%s", want, out)
	}
}
