package migrate_test

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// Alembic generates such a statement for each table that has no model.
func TestPlainDropTableKeepsPendingWork(t *testing.T) {
	t.Parallel()
	for set, table := range map[migrate.Set]string{migrate.Tasks: "outbox_tasks", migrate.Stream: "outbox_events", migrate.Rows: "outbox_row_sources"} {
		t.Run(string(set), func(t *testing.T) {
			t.Parallel()
			db, err := sql.Open("pgx", testdb.Postgres(t))
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			options := migrate.Options{Dialect: outrider.Postgres, Set: set}
			if _, err := migrate.Up(t.Context(), db, options); err != nil {
				t.Fatal(err)
			}
			if _, err := db.ExecContext(t.Context(), "drop table "+table); err == nil || !strings.Contains(err.Error(), "other objects depend on it") {
				t.Errorf("drop table %s returned %v", table, err)
			}
			if _, err := migrate.Down(t.Context(), db, options); err != nil {
				t.Errorf("migrate down: %v", err)
			}
		})
	}
}
