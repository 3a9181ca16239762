package migrate_test

import (
	"database/sql"
	"errors"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// onVersionOne runs a test on each database that has a second version.
func onVersionOne(t *testing.T, test func(t *testing.T, db *sql.DB, first, newest migrate.Options)) {
	t.Helper()
	run := func(t *testing.T, db *sql.DB, newest migrate.Options) {
		first := newest
		first.To = 1
		mustUp(t, db, first)
		if err := migrate.Check(t.Context(), db, newest); !errors.Is(err, migrate.ErrOlder) {
			t.Fatalf("at version 1: %v", err)
		}
		test(t, db, first, newest)
	}
	t.Run("Postgres", func(t *testing.T) { run(t, openPostgres(t, testdb.Postgres(t), pgx.QueryExecModeCacheStatement), pg) })
	t.Run("SQLite", func(t *testing.T) { run(t, openSQLite(t, filepath.Join(t.TempDir(), "outbox.db")), lite) })
}

func TestUpgradeSQLAndRevertWithEvents(t *testing.T) {
	onVersionOne(t, func(t *testing.T, db *sql.DB, first, newest migrate.Options) {
		mustExec(t, db, `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('a', '1', 'T')`)
		wantVersion := func(v int) {
			t.Helper()
			if s, err := migrate.Status(t.Context(), db, newest); err != nil || s.Version != v || len(s.Drift) > 0 {
				t.Fatalf("want version %d without drift: %+v, %v", v, s, err)
			}
		}
		text, err := migrate.UpgradeSQL(newest, 1)
		if err != nil {
			t.Fatal(err)
		}
		mustExec(t, db, text)
		if _, err := migrate.Down(t.Context(), db, newest); !errors.Is(err, migrate.ErrPending) {
			t.Errorf("down to nothing: %v", err)
		}
		latest := map[outrider.Dialect]int{outrider.Postgres: 5, outrider.SQLite: 4}[newest.Dialect]
		wantVersion(latest)
		mustDown(t, db, first)
		wantVersion(1)
		mustUp(t, db, newest)
		wantVersion(latest)
	})
}

// An upgrade neither accepts a dropped index nor starts to require an added one.
func TestUpgradeKeepsDrift(t *testing.T) {
	onVersionOne(t, func(t *testing.T, db *sql.DB, _, newest migrate.Options) {
		mustExec(t, db, `create index extra on outbox_events (event_type); drop index outbox_leases_destination_idx`)
		mustUp(t, db, newest)
		if err := migrate.Check(t.Context(), db, newest); !errors.Is(err, migrate.ErrDrift) {
			t.Errorf("with a dropped index: %v", err)
		}
		mustExec(t, db, `drop index extra; create index outbox_leases_destination_idx on outbox_leases (destination)`)
		mustCheck(t, db, newest)
	})
}
