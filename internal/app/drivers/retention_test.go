package drivers

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestCleanupRefusesSharedTable(t *testing.T) {
	for name, create := range map[string]func(*testing.T) string{
		"Postgres": func(t *testing.T) string { return fmt.Sprintf("postgres: {dsn: %q}", testdb.Postgres(t)) },
		"MySQL":    func(t *testing.T) string { return fmt.Sprintf("mysql: {dsn: %q}", testdb.MySQL(t)) },
		"SQLite": func(t *testing.T) string {
			path := filepath.Join(t.TempDir(), "db")
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			return fmt.Sprintf("sqlite: {path: %q}", path)
		},
	} {
		t.Run(name, func(t *testing.T) {
			database := create(t)
			job := func(other string) CleanupJob {
				c, err := alldrivers.Link(config.Parse("outrider.yaml", fmt.Appendf(nil, `
sources:
  - {name: mail, %s, table: {name: events, published_at: mailed_at, zone: UTC, unit: ms}, retention: {published: 1d}}
  - {name: search, %s, table: {name: events, published_at: indexed_at}}
destinations:
  - {name: mail, source: mail, log: {}}
  - {name: search, source: search, log: {}}
`, database, other), os.LookupEnv))
				if err != nil {
					t.Fatal(err)
				}
				return CleanupJobs(c, c.Sources[0])[0]
			}
			_, err := job(database).Open(t.Context(), slog.New(slog.DiscardHandler), nil, nil)
			if err == nil || !strings.HasPrefix(err.Error(), "source search maps the same table") {
				t.Errorf("one database: got %v, want a refusal", err)
			}
			if err := job(create(t)).checkUnshared(t.Context()); err != nil {
				t.Errorf("two databases: %v", err)
			}
		})
	}
}
