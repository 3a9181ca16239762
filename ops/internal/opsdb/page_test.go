package opsdb

import (
	"database/sql"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func TestItemsOfNewOperationAreNotSorted(t *testing.T) {
	db, err := sql.Open("pgx", testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Ops}); err != nil {
		t.Fatal(err)
	}
	_, err = db.Exec(`insert into outbox_operation_items (operation, sort_key, destination, row_id, event_id, key_hash,
			state, replay_count, edit, attempts, failed_at, error_class, error)
		select 'new', g, 'main', g, g, g, $1, 0, '', 0, 0, '', '' from generate_series(1, 20000) g`, ItemQueued)
	if err != nil {
		t.Fatal(err)
	}
	query, args := ItemFilter{Operation: "new", Destination: "main", State: ItemQueued}.query(1000)
	lines, err := selectPage(t.Context(), &database{db: db, dialect: outrider.Postgres}, sqldb.OneColumn[string], "explain "+query, args...)
	if plan := strings.Join(lines, "\n"); err != nil || strings.Contains(plan, "Sort") || !strings.Contains(plan, "Index Scan") {
		t.Errorf("error %v, plan:\n%s", err, plan)
	}
}
