package cli

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func runInto(t *testing.T, view any, args ...string) {
	t.Helper()
	out := mustRun(t, append(args, "-o", "json")...)
	if err := json.NewDecoder(strings.NewReader(out[max(0, strings.Index(out, "{")):])).Decode(view); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
}

// The events that from: now excludes are reported on both schema versions, and a replay sends them.
func TestEventsBeforeFirstRunAreExcluded(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		dsn := testdb.Postgres(t)
		testExcluded(t, "pgx", dsn, fmt.Sprintf("postgres: {dsn: %q}", dsn))
	})
	t.Run("SQLite", func(t *testing.T) {
		t.Parallel()
		file := filepath.Join(t.TempDir(), "shop.db")
		testExcluded(t, "sqlite", file, fmt.Sprintf("sqlite: {path: %q}", file))
	})
}

func testExcluded(t *testing.T, driver, dsn, source string) {
	t.Helper()
	configure := func(keys string) string {
		return writeConfig(t, "listen: \"off\"\nsources: [{name: shop, "+source+"}]\ndestinations: [{name: out, log: {}"+keys+"}]\n")
	}
	const filter = "state:excluded delivery:not_delivered"
	now, earliest := configure(", from: now"), configure(`, match: "header.tenant:acme"`)
	listed := func(file, state string) int {
		var v inspect.ListView
		runInto(t, &v, "list", "-c", file, "--state", state)
		return len(v.Entries)
	}
	relayUntil := func(file, state string, n int) {
		p := start(t, "run", "-c", file)
		testkit.Eventually(t, func() error {
			if listed(file, state) != n {
				return fmt.Errorf("want %d %s:\n%s", n, state, p.said())
			}
			return nil
		})
		p.signal(t, os.Interrupt)
		p.end(t)
	}
	mustRun(t, "migrate", "up", "-c", now)
	db, err := sql.Open(driver, dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, headers)
		values ('a', '1', 'T', '{"tenant":"acme"}'), ('a', '1', 'T', null)`); err != nil {
		t.Fatal(err)
	}
	relayUntil(now, "excluded", 2)

	if driver == "sqlite" { // users trim this journal themselves
		if _, err := db.Exec(`delete from outbox_journal`); err != nil {
			t.Fatal(err)
		}
	}
	var n int
	if err := db.QueryRow(`select count(*) from outbox_state where state = 'EXCLUDED' and reason = $1`, store.ReasonBeforeStart).Scan(&n); err != nil || n != 2 {
		t.Errorf("outbox_state has %d excluded events: %v", n, err)
	}
	var status inspect.StatusView
	if runInto(t, &status, "status", "-c", now); status.Sources[0].Destinations[0].Excluded.N != 2 {
		t.Errorf("status: %+v", status.Sources[0])
	}

	mustRun(t, "migrate", "up", "--set", "ops", "-c", earliest)
	var preview ops.Preview
	runInto(t, &preview, "replay", "--destination", "out", "--where", filter, "--dry-run", "-c", earliest)
	p := start(t, "run", "-c", earliest)
	mustRun(t, "migrate", "up", "--set", "inbox", "-c", earliest)
	if _, err := db.Exec(`insert into inbox_events (consumer, event_id) values ('view', $1)`, preview.Samples[0].EventID); err != nil {
		t.Fatal(err)
	}
	result := mustRun(t, "replay", "--token", preview.Token, "--reason", "missed", "-c", earliest)
	wantOutput(t, result, "1 of 1 succeeded")
	wantOutput(t, result, `the inbox has 1 of these events for the consumer "view"`)
	p.signal(t, os.Interrupt)
	p.end(t)
	if n := listed(earliest, "excluded"); n != 1 {
		t.Errorf("%d events are excluded by the match, want 1", n)
	}
}
