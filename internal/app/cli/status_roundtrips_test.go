package cli

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// randomIDTable is the table of examples/adopted/events. Its file connects through a proxy.
type randomIDTable struct {
	*testing.T
	db    *sql.DB
	proxy *faults.Proxy
	file  string
	host  string // of the database
}

func newRandomIDTable(t *testing.T) randomIDTable {
	t.Helper()
	r, direct := randomIDTable{T: t}, testdb.Postgres(t)
	dsn, err := url.Parse(direct)
	r.check(err)
	r.db, err = sql.Open("pgx", direct)
	r.check(err)
	t.Cleanup(func() { r.db.Close() })
	definition, err := os.ReadFile("../../../examples/adopted/events/postgres.sql")
	r.check(err)
	_, err = r.db.Exec(string(definition))
	r.check(err)
	r.host = dsn.Host
	r.proxy = faults.NewProxy(t, dsn.Host)
	dsn.Host = r.proxy.Addr()
	faults.Plaintext(dsn)
	r.file = writeConfig(t, fmt.Sprintf(`listen: off
sources:
  - name: shop
    postgres: {dsn: %q}
    table: {name: outbox_events, order: [created_at, id], zone: UTC, aggregate_type: aggregate_type, aggregate_id: aggregate_id, type: event_type,
      key: event_key, payload: payload, created_at: created_at, published_at: published_at, attempts: retry_count, error: last_error,
      status: {publishing: PUBLISHING, failed: FAILED}, claimed_by: locked_by, claimed_at: locked_at, stuck_after: 5m}
    operations: {approval: {above: 100}}
    retention: {published: 14d, archive: {dir: %q}}
destinations: [{name: events, log: {}, sla: {max_age: 5m}}]`, dsn, t.TempDir()))
	mustRun(t, "migrate", "up", "-c", r.file)
	return r
}

func (r randomIDTable) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// add inserts late events on some keys whose names begin with a prefix.
func (r randomIDTable) add(events, keys int, prefix string) {
	r.Helper()
	_, err := r.db.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_key, event_type, payload, created_at)
		select 'order', i, $3::text || i % $2::int, 'Placed', '[1]', (clock_timestamp() at time zone 'UTC') - interval '10 minutes'
		from generate_series(1, $1::int) i`, events, keys, prefix)
	r.check(err)
}

// fail adds events on separate keys, and runs a relay until all are FAILED.
func (r randomIDTable) fail(events int, prefix string) {
	r.Helper()
	r.settle(events, prefix, nil, "last_error")
}

// settle is fail for a relay with a match. It waits until a column is set in each row.
func (r randomIDTable) settle(events int, prefix string, match func(*outrider.Record) bool, column string) {
	r.Helper()
	r.add(events, events, prefix)
	log := slog.New(slog.DiscardHandler)
	c, err := alldrivers.Link(config.Load(r.file))
	r.check(err)
	st, err := drivers.OpenStore(r.Context(), c.Sources[0], log)
	r.check(err)
	defer st.Close()
	to := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New("invalid order")}
	}})
	engine, err := relay.New(patient.Relay(relay.Config{Store: st, Logger: log, Destinations: []relay.Destination{
		{Name: "events", Sink: to, Match: match}}}))
	r.check(err)
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = engine.Run(ctx) })
	testkit.Until(r.T, "each event has "+column, func() bool {
		var n int
		r.check(r.db.QueryRow(`select count(`+column+`) from outbox_events where starts_with(event_key, $1)`, prefix).Scan(&n))
		return n == events
	})
}

// wantQuick runs a command, and limits its round trips.
func (r randomIDTable) wantQuick(command, text string, limit int) {
	r.Helper()
	before := r.proxy.RoundTrips()
	out := mustRun(r.T, append(strings.Fields(command), "-c", r.file)...)
	n := r.proxy.RoundTrips() - before
	r.Logf("%s: %d round trips", command, n)
	if n > limit || !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
		r.Errorf("%s: want at most %d round trips, and %q in:\n%s", command, limit, text, out)
	}
}

func TestRoundTripsOfReportsWithRandomIDs(t *testing.T) {
	t.Parallel()
	r := newRandomIDTable(t)
	r.fail(3020, "failed")
	r.add(9020, 3020, "failed")
	r.wantQuick("status", "3020 events for events have failed", 250)
	r.wantQuick("redrive --all --dry-run", " 9020 waiting events are blocked", 300)

	r.add(1, 1, "early")
	_, err := r.db.Exec(`update outbox_events set status = 'PUBLISHING' where event_key = 'early0'`)
	r.check(err)
	r.wantQuick("status", "fix: unless another process is working on it", 250)
}

func TestRoundTripsOfStatusWhileMatchesDiffer(t *testing.T) {
	t.Parallel()
	r := newRandomIDTable(t)
	r.settle(1500, "excluded", func(*outrider.Record) bool { return false }, "published_at")
	r.wantQuick("status", "no relay is running", 250)
	_, err := r.db.Exec(`insert into outbox_samples values ('outbox_events', 3, extract(epoch from now()) * 1e6, 1,
		json_build_object('destination', 'events', 'matches', array['', 'type:Paid'], 'since', now() - interval '1 hour'))`)
	r.check(err)
	r.wantQuick("status", "at least 200 events for events were excluded", 250)
	r.wantQuick("status", "--where 'state:excluded since:", 250)
}

func TestRoundTripsOfStatusDuringAReplay(t *testing.T) {
	t.Parallel()
	r := newRandomIDTable(t)
	r.settle(100, "replayed", func(*outrider.Record) bool { return false }, "published_at")
	var preview struct{ Token string }
	r.check(json.Unmarshal([]byte(mustRun(t, "replay", "--all", "--dry-run", "-o", "json", "-c", r.file)), &preview))
	r.fail(3020, "failed")
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	text, err := os.ReadFile(r.file)
	r.check(err)
	direct := writeConfig(t, strings.Replace(string(text), r.proxy.Addr(), r.host, 1))
	running.Go(func() {
		Run(t.Context(), []string{"replay", "--token", preview.Token, "--reason", "test", "--canary", "100", "-c", direct}, strings.NewReader(""), io.Discard, t.Output())
	})
	testkit.Until(t, "all events are released", func() bool {
		var n int
		r.check(r.db.QueryRow(`select count(*) from outbox_events where status = 'PENDING'`).Scan(&n))
		return n == 100
	})
	if out := mustRun(t, "status", "-c", r.file); strings.Contains(out, "BREACHED") {
		t.Errorf("the replay is late:\n%s", out)
	}
	r.add(9020, 3020, "failed")
	r.wantQuick("status", "replay "+preview.Token+" is running", 250)
	r.wantQuick("status", "BREACHED", 250)
}
