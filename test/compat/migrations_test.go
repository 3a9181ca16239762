package compat

import (
	"path/filepath"
	"strings"
	"testing"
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
