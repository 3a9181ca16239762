package cli

import (
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// What migrate status ends with is what a deployment goes by.
func TestMigrateStatusCodes(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "shop.db")
	dsn := "sqlite:" + file
	status := func(name, want string, code int) {
		t.Helper()
		for _, args := range [][]string{{}, {"-o", "json"}} {
			got := call(t, nil, append([]string{"migrate", "status", "--db", dsn}, args...)...)
			if !strings.Contains(got, "--- exit "+string(rune('0'+code))+"\n") || len(args) == 0 && !strings.Contains(got, want) {
				t.Errorf("%s: want %q and exit %d\n%s", name, want, code, got)
			}
			if state := map[string]string{"current": `"state": "ok"`, "added": `"state": "ok"`, "dropped": `"state": "changed"`, "newer": `"state": "newer"`, "empty": `"state": "missing"`}[name]; len(args) > 0 && !strings.Contains(got, state) {
				t.Errorf("%s: want %s\n%s", name, state, got)
			}
		}
	}
	status("no file", "hint: create the database: outrider migrate up --db "+dsn, exitMigrate)
	mustRun(t, "migrate", "up", "--db", dsn)
	status("current", "version 4 (latest)", exitOK)
	db, err := sql.Open("sqlite", file)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	exec := func(sql string) {
		t.Helper()
		if _, err := db.ExecContext(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	exec("create index extra on outbox_events (event_type)")
	status("added", "compatible with the relay", exitOK)
	exec("drop index outbox_events_key_idx")
	status("dropped", "the relay cannot start: the outbox's schema was changed outside of its migrations: index outbox_events_key_idx is missing", exitDrift)
	exec("update outbox_migrations set version = version + 7")
	status("newer", "the relay cannot start: the outbox's schema is newer than this program", exitDrift)
	exec("drop table outbox_migrations")
	for _, table := range []string{"journal", "held_keys", "exceptions", "relays", "leases", "source", "events"} {
		exec("drop table outbox_" + table)
	}
	status("empty", "there is no outbox in this database", exitMigrate)
}

// A payload that was asked for and is not there is said, both ways.
func TestMigratePayload(t *testing.T) {
	t.Parallel()
	for made, other := range map[string]string{"json": "bytea", "bytea": "json"} {
		t.Run(made, func(t *testing.T) {
			t.Parallel()
			dsn := testdb.Postgres(t)
			up := []string{"migrate", "up", "--db", dsn}
			mustRun(t, append(up, "--payload", made)...)
			mustRun(t, up...)
			mustRun(t, append(up, "--payload", made)...)
			mustRun(t, "migrate", "status", "--db", dsn)
			got := call(t, nil, append(up, "--payload", other)...)
			if !strings.Contains(got, "outbox_events.payload is of type "+made+", but "+other+" was requested") || !strings.Contains(got, "--- exit 1") {
				t.Error(got)
			}
			if got := call(t, nil, "migrate", "status", "--db", dsn, "--payload", other); !strings.Contains(got, "but "+other+" was requested") || !strings.Contains(got, "--- exit 4") {
				t.Error(got)
			}
		})
	}
}

// The doorbell says how it is, and takes nothing but on and off.
func TestMigrateDoorbell(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	mustRun(t, "migrate", "up", "--db", dsn)
	for _, want := range []string{"off", "on", "off"} {
		got := mustRun(t, "migrate", "doorbell", "--db", dsn)
		other := map[string]string{"on": "off", "off": "on"}[want]
		if !strings.HasPrefix(got, "the doorbell is "+want+"\nnext: outrider migrate doorbell "+other) {
			t.Errorf("want %s: %s", want, got)
		}
		got = mustRun(t, "migrate", "doorbell", other, "--db", dsn)
		// The test's server has max_prepared_transactions.
		if warned := strings.Contains(got, "\nwarning: this server allows prepared transactions"); warned != (other == "on") {
			t.Errorf("doorbell %s: %s", other, got)
		}
	}
}
