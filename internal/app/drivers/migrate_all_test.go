package drivers

import (
	"database/sql"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func TestStartupLeavesASetToTheApplicationOrTheOperator(t *testing.T) {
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
	start := func(o StartupMigration, version int, warns bool) {
		t.Helper()
		var log strings.Builder
		check(nil, MigrateAll(t.Context(), c, o, slog.New(slog.NewTextHandler(&log, nil))))
		state, err := migrate.Versions(t.Context(), db, tasks)
		check(state, err)
		if state.Version != version || strings.Contains(log.String(), "run: outrider migrate up --set tasks --to 2") != warns {
			t.Errorf("got version %d, want %d, with this log:\n%s", state.Version, version, &log)
		}
	}
	start(StartupMigration{ApplicationSets: []migrate.Set{migrate.Tasks}}, 1, false)
	check(db.Exec("create publication copy for table outbox_tasks"))
	start(StartupMigration{}, 1, true)
	check(db.Exec("drop publication copy"))
	start(StartupMigration{}, 2, false)
}
