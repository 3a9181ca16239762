package cli

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// onFirstSchema runs f on each kind of database that has a second migration,
// with only the first one applied.
func onFirstSchema(t *testing.T, f func(t *testing.T, dsn string)) {
	t.Helper()
	for name, database := range map[string]func(testing.TB) string{
		"postgres": testdb.Postgres,
		"sqlite":   func(t testing.TB) string { return "sqlite:" + filepath.Join(t.TempDir(), "shop.db") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := database(t)
			mustRun(t, "migrate", "up", "--to", "1", "--db", dsn)
			f(t, dsn)
		})
	}
}

func TestMigrateSQLUpgradesFromVersion(t *testing.T) {
	t.Parallel()
	onFirstSchema(t, func(t *testing.T, dsn string) {
		script := mustRun(t, "migrate", "sql", "--from", "1", "--db", dsn)
		if strings.Contains(script, "-- Version 1:") || !strings.Contains(script, "-- Version 2:") {
			t.Fatalf("want only the migrations after version 1:\n%s", script)
		}
		execute(t, dsn, script)
		latest := "4"
		if strings.HasPrefix(dsn, "postgres") {
			latest = "5"
		}
		expectation{"upgraded", nil, []string{"migrate", "status", "--db", dsn, "-o", "json"},
			[]string{"\"state\": \"ok\",\n  \"version\": " + latest + ",", "--- exit 0"}, []string{`"drift"`}}.check(t)
	})
}

func TestMigrateSQLRejectsUnknownVersion(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"--from=-1", "--from=99"} {
		expectation{from, nil, []string{"migrate", "sql", "--dialect", "sqlite", from}, []string{"version", "--- exit 2"}, []string{"-- Version"}}.check(t)
	}
}

// Older relays cannot start on the newest version, so they must be upgraded first.
func TestMigrateStatusSuggestsOptionalUpgrade(t *testing.T) {
	t.Parallel()
	onFirstSchema(t, func(t *testing.T, dsn string) {
		mustRun(t, "migrate", "up", "--set", "stream,ops", "--release", "0.10.0", "--db", dsn)
		const hint = "upgrade all relays, then: outrider migrate up --db "
		status := []string{"migrate", "status", "--db", dsn}
		expectation{"text", nil, status, []string{"not applied", "next: " + hint, "--- exit 0"}, nil}.check(t)
		expectation{"json", nil, append(status, "-o", "json"), []string{`"state": "ok"`, `"next": "` + hint, "--- exit 0"}, nil}.check(t)
		mustRun(t, "migrate", "up", "--db", dsn)
		expectation{"upgraded", nil, status, []string{"next: outrider status ", "--- exit 0"}, []string{hint}}.check(t)
	})
}

// Each way to meet a schema that is too old ends with a command that makes it usable, and that the
// relays of the previous release survive.
func TestOlderSchemaNamesTheCommandThatMigratesIt(t *testing.T) {
	t.Parallel()
	for _, database := range []string{"postgres", "mysql", "sqlite"} {
		for set, c := range map[string]struct{ source, consumer string }{
			"stream": {"", "destinations: [{name: a, log: {}}]"},
			"rows":   {"table: {name: jobs, type: =T, payload: payload, attempts: attempts, claimed_at: claimed_at, unit: ms, status: {pending: NEW, publishing: BUSY, published: DONE, failed: DEAD}}", "workers: [{name: w, url: 'http://127.0.0.1:1', http: {allow: [127.0.0.1/32]}}]"},
		} {
			t.Run(database+"/"+set, func(t *testing.T) {
				t.Parallel()
				dsn := emptyDatabases[database](t)
				mustRun(t, "migrate", "up", "--set", set, "--to", "1", "--db", dsn)
				execute(t, dsn, "create table jobs (id bigint primary key, payload text, attempts int not null, claimed_at bigint, status varchar(20) not null)")
				address := fmt.Sprintf("dsn: %q", dsn)
				if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
					address = fmt.Sprintf("path: %q", path)
				}
				file := writeConfig(t, fmt.Sprintf("listen: off\nsources: [{name: shop, %s: {%s}, %s}]\n%s", database, address, c.source, c.consumer))
				advice := regexp.MustCompile(`outrider (migrate up --release 0\.10\.0 -c \S+)`)
				var command []string
				for _, verb := range []string{"run", "status", "list", "doctor", "migrate status", "migrate up --create-only"} {
					said := callWithin(t.Context(), nil, append(strings.Fields(verb), "-c", file)...)
					if command = advice.FindStringSubmatch(said); command == nil || strings.Contains(said, "--- exit 0") {
						t.Fatalf("%s does not fail with the command:\n%s", verb, said)
					}
				}
				mustRun(t, strings.Fields(command[1])...)
				wantOutput(t, mustRun(t, "migrate", "status", "-c", file), map[string]string{"stream": "(latest)", "rows": "version 3;"}[set])
				mustRun(t, "list", "-c", file)
			})
		}
	}
}
