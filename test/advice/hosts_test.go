package advice

import (
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// twoHosts is Outrider's own table, with a destination for a host that gets an import and for an idle one.
type twoHosts struct {
	*system
	busy, idle           string // URLs
	busyCalls, idleCalls atomic.Int64
}

func newTwoHosts(t *testing.T, latency time.Duration) *twoHosts {
	t.Helper()
	h := &twoHosts{system: &system{guide: guide{kind: "postgres"}, t: t, program: testkit.Program(t), dsn: testdb.Postgres(t)}}
	var err error
	h.db, err = sql.Open("pgx", h.dsn)
	h.must(err)
	t.Cleanup(func() { _ = h.db.Close() })
	serve := func(calls *atomic.Int64, latency time.Duration) string {
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if _, _ = io.Copy(io.Discard, r.Body); r.Method == http.MethodPost {
				calls.Add(1)
				ctxtime.Sleep(r.Context(), latency)
			}
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	h.busy, h.idle = serve(&h.busyCalls, latency), serve(&h.idleCalls, 0)
	return h
}

func (h *twoHosts) addEvents(customer string, n int) {
	_, err := h.db.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
		select $1::text, $1::text || i, 'Changed', '{}' from generate_series(1, $2) i`, customer, n)
	h.must(err)
}

func (h *twoHosts) output(args ...string) string {
	out, _ := h.command(args...).Output() // status exits with 1 if it has findings
	return string(out)
}

func TestHostBacklog(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, http string
		latency    time.Duration
		limit      string
		raised     []string // pairs of the old and the new setting
	}{
		{"rate", "max_per_second: 10", 0, "max_exceptions: 200", []string{"max_exceptions: 200", "max_exceptions: 20000"}},
		{"slow", "max_per_host: 4", 2 * time.Second, "max_in_flight: 512", []string{"max_per_host: 4", "max_per_host: 512"}},
	} {
		for _, remedy := range testkit.Form([]string{"split"}, []string{"split", "raise"}) {
			t.Run(c.name+"/"+remedy, func(t *testing.T) {
				t.Parallel()
				h := newTwoHosts(t, c.latency)
				destination := func(name, keys string) string {
					return fmt.Sprintf("\n  - {name: %s, http: {allow: [127.0.0.1/32], %s}, %s}", name, c.http, keys)
				}
				const common = "metrics: {sample_every: 1s}\ndestinations:"
				h.relay = ", max_exceptions: 200, max_records: 1000"
				h.delivery = common + destination("hooks", fmt.Sprintf(`from: earliest, routes: [{match: "aggregate_type:a", to: %q}, {to: %q}]`, h.busy, h.idle))
				h.must(h.command("migrate", "up").Run())
				h.must(h.command("migrate", "up", "--set", "ops").Run())
				h.addEvents("b", 1)
				stop := h.run()
				testkit.Until(t, "an earlier event has arrived", func() bool { return h.idleCalls.Load() == 1 })
				began := time.Now()
				h.addEvents("a", 4000)
				h.addEvents("b", 3)

				want := fmt.Sprintf("%s have reached %s, which delays any other host of hooks", strings.TrimPrefix(h.busy, "http://"), c.limit)
				testkit.Eventually(t, func() error {
					status := h.output("status")
					if !strings.Contains(status, want) || strings.Contains(status, "failing") {
						ctxtime.Sleep(t.Context(), time.Second) // each try starts a process
						return fmt.Errorf("status lacks %q, or reports a failure:\n%s", want, status)
					}
					t.Log(status)
					return nil
				})
				if n := h.idleCalls.Load(); n != 1 {
					t.Fatalf("the idle host has %d events, although status reports that it waits", n)
				}
				stop()

				if remedy == "raise" {
					raise := strings.NewReplacer(c.raised...).Replace
					h.relay, h.delivery = raise(h.relay), raise(h.delivery)
					h.run()
				} else {
					h.delivery = common + destination("hooks", fmt.Sprintf(`match: "aggregate_type:a", to: %q`, h.busy)) +
						destination("others", fmt.Sprintf(`match: "!aggregate_type:a", from: now, to: %q`, h.idle))
					h.run()
					testkit.Until(t, "the destination has started", func() bool { return h.hasLease("others") })
					var preview struct{ Token string }
					h.report(&preview, "replay", "--destination", "others", "--dry-run",
						"--where", "state:excluded !aggregate_type:a since:"+began.UTC().Format(time.RFC3339Nano))
					h.must(h.command("replay", "--token", preview.Token, "--reason", "split").Run())
				}
				h.addEvents("b", 1)
				testkit.Until(t, "the idle host has its events", func() bool { return h.idleCalls.Load() >= 5 })
				before := h.busyCalls.Load()
				if n := h.idleCalls.Load(); n != 5 {
					t.Errorf("the idle host has %d events, want 5", n)
				}
				testkit.Until(t, "the import continues", func() bool { return h.busyCalls.Load() > before || before >= 4000 })
				if status := h.output("status"); strings.Contains(status, "failing") {
					t.Errorf("status reports a failure:\n%s", status)
				}
			})
		}
	}
}

func (h *twoHosts) hasLease(destination string) (found bool) {
	h.must(h.db.QueryRow(`select count(*) > 0 from outbox_leases where destination = $1`, destination).Scan(&found))
	return found
}
