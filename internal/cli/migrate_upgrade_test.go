package cli

import (
	"path/filepath"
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

// Older relays cannot start on version 2, so they must be upgraded first.
func TestMigrateStatusSuggestsOptionalUpgrade(t *testing.T) {
	t.Parallel()
	onFirstSchema(t, func(t *testing.T, dsn string) {
		const hint = "upgrade all relays, then: outrider migrate up --db "
		status := []string{"migrate", "status", "--db", dsn}
		expectation{"text", nil, status, []string{"not applied", "next: " + hint, "--- exit 0"}, nil}.check(t)
		expectation{"json", nil, append(status, "-o", "json"), []string{`"state": "ok"`, `"next": "` + hint, "--- exit 0"}, nil}.check(t)
		mustRun(t, "migrate", "up", "--db", dsn)
		expectation{"upgraded", nil, status, []string{"next: outrider status ", "--- exit 0"}, []string{hint}}.check(t)
	})
}
