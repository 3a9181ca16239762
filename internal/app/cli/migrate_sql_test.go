package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestMigrateSQLOfSeveralSets(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		database func(testing.TB) string
		flags    []string
	}{
		"sqlite":             {func(t testing.TB) string { return "sqlite:" + filepath.Join(t.TempDir(), "shop.db") }, nil},
		"postgres":           {testdb.Postgres, nil},
		"postgres in schema": {testdb.Postgres, []string{"--schema", "Outrider"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := c.database(t)
			migrate := func(args ...string) string {
				return mustRun(t, append(append([]string{"migrate"}, args...), append(c.flags, "--db", dsn)...)...)
			}
			execute(t, dsn, migrate("sql", "--to", "1"))
			script := migrate("sql", "--set", "all", "--from", "stream=1")
			if strings.Contains(script, "select 'stream', 1,") {
				t.Error("the upgrade includes version 1 of the stream set")
			}
			execute(t, dsn, script)
			if status := migrate("status", "--set", "all"); strings.Count(status, "(latest)") != 4 {
				t.Errorf("migrate status:\n%s", status)
			}
		})
	}
}

func TestMigrateSQLWritesFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	args := []string{"migrate", "sql", "--dialect", "mysql", "--set", "inbox,tasks", "--format", "flyway", "--out", dir}
	expectation{"first", nil, args, []string{"wrote " + filepath.Join(dir, "R__outrider_inbox_0001_inbox.sql"), "--- exit 0"}, nil}.check(t)
	expectation{"repeated", nil, args, []string{"nothing to do", "--- exit 0"}, []string{"wrote"}}.check(t)
	expectation{"json", nil, append(args, "-o", "json"), []string{`"written": false`}, nil}.check(t)
	expectation{"other schema", nil, append(args, "--schema", "outrider"), []string{"has different SQL", "--- exit 1"}, []string{"wrote"}}.check(t)
}

func TestMigrateSQLRejectsFlags(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "out")
	for flags, want := range map[string]string{
		"postgres --format flyway":                        "must be used together",
		"postgres --out DIR":                              "must be used together",
		"postgres --format drizzle --out DIR --after 1":   "--after requires",
		"postgres --format flyway --out DIR --app shop":   "--app requires",
		"sqlite --format django --out DIR":                "requires PostgreSQL or MySQL",
		"postgres --set all --from 1":                     "--from SET=VERSION",
		"postgres --set tasks,ops --from stream=1":        "--set does not include",
		"postgres --from one":                             "must be VERSION or SET=VERSION",
		"postgres --format flyway --out DIR --from 99":    "unknown schema version",
		"postgres --format flyway --out DIR --schema a'b": "letters, digits",
		"mysql --schema a'b":                              "letters, digits",
	} {
		args := strings.Fields("migrate sql --dialect " + flags)
		for i := range args {
			args[i] = strings.Replace(args[i], "DIR", dir, 1)
		}
		expectation{flags, nil, args, []string{want, "--- exit 2"}, nil}.check(t)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("a rejected command created the directory")
	}
}
