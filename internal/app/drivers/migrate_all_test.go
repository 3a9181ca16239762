package drivers

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func TestStartupLeavesAPublishedTableToTheOperator(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dsn := testdb.Postgres(t)
	db, err := sql.Open("pgx", dsn)
	check(db, err)
	defer db.Close()
	c, err := config.Parse("outrider.yaml", fmt.Appendf(nil, "sources: [{name: s, postgres: {dsn: %q}}]\nworkers: [{name: w, url: 'https://worker.invalid'}]", dsn), os.LookupEnv)
	check(c, err)
	tasks := migrate.Options{Dialect: outrider.Postgres, Set: migrate.Tasks, To: 1}
	check(migrate.Up(t.Context(), db, tasks))
	log := slog.New(slog.DiscardHandler)
	check(db.Exec("create publication copy for table outbox_tasks"))
	if err := MigrateAll(t.Context(), c, StartupMigration{}, log); !strings.Contains(outrider.Hint(err), "run: outrider migrate up --release 0.10.0") {
		t.Errorf("got %v, with the hint %q", err, outrider.Hint(err))
	}
	check(db.Exec("drop publication copy"))
	check(nil, MigrateAll(t.Context(), c, StartupMigration{}, log))
	if state, err := migrate.Versions(t.Context(), db, tasks); err != nil || state.Version != 4 {
		t.Errorf("got version %d, want 4: %v", state.Version, err)
	}
}

func TestStartupCopiesAtMostThousandRowsForACaptureTrigger(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c, err := config.Parse("outrider.yaml", fmt.Appendf(nil, `sources: [{name: s, postgres: {dsn: %q}, capture: trigger, table: {name: orders, payload: payload, type: =T}}]
destinations: [{name: out, log: {}}]`, dsn), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	start := func(statement string) error {
		if _, err := db.ExecContext(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
		return MigrateAll(t.Context(), c, StartupMigration{}, slog.New(slog.DiscardHandler))
	}
	err = start(`create table orders (id bigint primary key, payload text); insert into orders select n, '{}' from generate_series(1, 1001) n`)
	if !errors.Is(err, capture.ErrCopyTooLarge) {
		t.Errorf("with 1,001 rows: %v", err)
	}
	if err := start(`delete from orders where id = 1`); err != nil {
		t.Errorf("with 1,000 rows: %v", err)
	}
}
