package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const twoDestinations = "{name: a, log: {}}, {name: b, log: {}, from: earliest}"

func createOnlyConfig(t *testing.T, kind, dsn, settings, destinations string) string {
	t.Helper()
	return writeConfig(t, fmt.Sprintf("listen: off\nsources: [{name: shop, %s: {dsn: %q}, %s}]\ndestinations: [%s]", kind, dsn, settings, destinations))
}

func wantOutput(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			t.Errorf("want %q in:\n%s", w, got)
		}
	}
}

func TestCreateOnlyKeepsInstalledSets(t *testing.T) {
	t.Parallel()
	for _, name := range testkit.Variants(t, "postgres", "mysql", "mariadb", "sqlite") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := emptyDatabases[name](t)
			up := func(args ...string) string {
				return mustRun(t, append([]string{"migrate", "up", "--db", dsn}, args...)...)
			}
			up("--set", "stream,rows", "--release", "0.10.0")
			if got := up("--create-only", "--set", "rows"); !strings.HasPrefix(got, "rows: kept at version 3 of ") || strings.Contains(got, "nothing to do") {
				t.Errorf("unexpected output:\n%s", got)
			}
			wantOutput(t, up("--create-only", "--set", "all,rows"), "tasks: applied 0001", "inbox: applied 0001", "rows: kept at version 3")
			wantOutput(t, up("--create-only", "--set", "rows", "-o", "json"), `"deferred"`, `"version": 3`)
			wantOutput(t, up("--force", "--set", "all,rows"), "stream: up to date", "rows: applied 0004", "tasks: up to date")
			wantOutput(t, up("--create-only"), "nothing to do")

			execute(t, dsn, "update outbox_migrations set version = 99 where set_name = 'tasks' and version = 1")
			wantFailure(t, exitFailed, "newer than this program", "migrate", "up", "--create-only", "--set", "tasks", "--db", dsn)
		})
	}
}

func TestCreateOnlyFromTheEnvironment(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	mustRun(t, "migrate", "up", "--set", "ops", "--release", "0.10.0", "--db", dsn)
	setenv(t, "OUTRIDER_CREATE_ONLY", "true")
	file := createOnlyConfig(t, "postgres", dsn, "retention: {published: 24h}", twoDestinations)
	wantOutput(t, mustRun(t, "migrate", "up", "-c", file), "stream: applied 0001", "ops: kept at version 7")
}

func TestCreateOnlyConvertsOnlyANewOutbox(t *testing.T) {
	t.Parallel()
	fresh := createOnlyConfig(t, "mysql", testdb.MySQL(t), "", twoDestinations)
	wantOutput(t, mustRun(t, "migrate", "up", "--create-only", "-c", fresh), "the outbox has the stream layout")
	wantOutput(t, mustRun(t, "migrate", "up", "--create-only", "-c", fresh), "nothing to do")

	dsn := testdb.MySQL(t)
	mustRun(t, "migrate", "up", "--db", dsn)
	existing := createOnlyConfig(t, "mysql", dsn, "", twoDestinations)
	wantFailure(t, exitFailed, "does not convert an existing outbox", "migrate", "up", "--create-only", "-c", existing)
	wantFailure(t, exitFailed, "migration.onUpgrade=before", "migrate", "up", "--create-only", "--set", "positions", "--db", dsn)
	wantOutput(t, mustRun(t, "migrate", "up", "-c", existing), "positions: applied 0001")
}

func TestCreateOnlyInstallsButKeepsTriggers(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql") {
		for name, c := range map[string]struct{ set, settings, destinations string }{
			"capture": {"ops", "capture: trigger, table: {name: orders, payload: payload, type: =%s}", "{name: a, log: {}}"},
			"copies":  {"rows", "table: {name: orders, payload: payload, status: {}, type: =%s}", twoDestinations},
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				dsn := emptyDatabases[kind](t)
				execute(t, dsn, "create table orders (id bigint primary key, payload text, status varchar(20) not null default 'PENDING')")
				execute(t, dsn, "insert into orders (id, payload) values (1, '1')")
				mustRun(t, "migrate", "up", "--set", c.set, "--release", "0.10.0", "--db", dsn)
				file := createOnlyConfig(t, kind, dsn, fmt.Sprintf(c.settings, "Placed"), c.destinations)
				wantOutput(t, mustRun(t, "migrate", "up", "--create-only", "-c", file), "copied 1 ", c.set+": kept at version ")
				if got := mustRun(t, "migrate", "up", "--create-only", "-c", file); strings.Contains(got, "copied 1 ") || strings.Contains(got, "applied") {
					t.Errorf("the second run made changes:\n%s", got)
				}

				changed := createOnlyConfig(t, kind, dsn, fmt.Sprintf(c.settings, "Paid"), c.destinations)
				wantFailure(t, exitFailed, "without --create-only", "migrate", "up", "--create-only", "-c", changed)
				mustRun(t, "migrate", "up", "--create-only", "-c", file) // the trigger still has this mapping
				wantOutput(t, mustRun(t, "migrate", "up", "--set", "all", "-c", changed), c.set+": applied ")
			})
		}
	}
}
