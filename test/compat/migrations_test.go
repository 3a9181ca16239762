package compat

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
)

// Databases store the checksums of their migrations. To change the schema, add a migration.
func TestReleasedMigrationsAreUnchanged(t *testing.T) {
	t.Parallel()
	onReleases(t, releases, func(t *testing.T, released *build) {
		dir := extract(t, released.name)
		paths, err := filepath.Glob(filepath.Join(dir, "migrate", "*", "0*.sql"))
		if err != nil || len(paths) == 0 {
			t.Fatalf("the release has %d migrations: %v", len(paths), err)
		}
		for _, path := range paths {
			if name := strings.TrimPrefix(path, dir); readFile(t, path) != readFile(t, filepath.Join("../..", name)) {
				t.Errorf("%s has changed since the release", name)
			}
		}
	})
}

// A start takes existing tables to the newest versions of the previous release, and no further.
func TestStartupMigratesToThePreviousRelease(t *testing.T) {
	t.Parallel()
	previous := releases[len(releases)-1]
	for database, dialect := range map[string]outrider.Dialect{"Postgres": outrider.Postgres, "MySQL": outrider.MySQL, "SQLite": outrider.SQLite} {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, database)
			for _, set := range []migrate.Set{migrate.Stream, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops} {
				previous.run(t, "outrider", "migrate", "up", "--db", d.dsn, "--set", string(set), "--to", "1")
				_, err := migrate.UpAtStartup(t.Context(), d.db, migrate.Options{Dialect: dialect, Set: set})
				d.check(err)
				if status := previous.run(t, "outrider", "migrate", "status", "--db", d.dsn, "--set", string(set)); !strings.Contains(status, "(latest)") {
					t.Errorf("set %s:\n%s", set, status)
				}
			}
		})
	}
}
