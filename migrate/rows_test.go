package migrate_test

import (
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// onAll runs a test on each kind of database, beside the outbox's own tables.
func onAll(t *testing.T, test func(t *testing.T, db *sql.DB, rows migrate.Options)) {
	t.Helper()
	run := func(t *testing.T, db *sql.DB, own migrate.Options) {
		t.Helper()
		mustUp(t, db, own)
		test(t, db, migrate.Options{Dialect: own.Dialect, Set: migrate.Rows})
		mustCheck(t, db, own)
	}
	t.Run("postgres", func(t *testing.T) { run(t, openPostgres(t, testdb.Postgres(t), pgx.QueryExecModeCacheStatement), pg) })
	t.Run("sqlite", func(t *testing.T) { run(t, openSQLite(t, filepath.Join(t.TempDir(), "db")), lite) })
	onMySQL(t, func(t *testing.T, dsn string) { run(t, openMySQL(t, dsn), my) })
}

// What relays keep beside a table of somebody else's comes and goes by itself.
func TestRowsUpAndDown(t *testing.T) {
	onAll(t, func(t *testing.T, db *sql.DB, rows migrate.Options) {
		if err := migrate.Check(t.Context(), db, rows); !errors.Is(err, migrate.ErrMissing) || !strings.Contains(outrider.Hint(err), "outrider migrate up --set rows") {
			t.Errorf("before: %v, hint %q", err, outrider.Hint(err))
		}
		mustUp(t, db, rows)
		mustCheck(t, db, rows)
		if again := mustUp(t, db, rows); len(again) != 0 {
			t.Errorf("applied again: %+v", again)
		}
		mustDown(t, db, rows)
		if err := migrate.Check(t.Context(), db, rows); !errors.Is(err, migrate.ErrMissing) {
			t.Errorf("afterwards: %v", err)
		}
	})
}

// Nothing else says what has failed, and what of a table that is not written to was
// delivered.
func TestRowsDownRefusesWhatIsKnownNowhereElse(t *testing.T) {
	onAll(t, func(t *testing.T, db *sql.DB, rows migrate.Options) {
		for table, insert := range map[string]string{
			"outbox_row_exceptions": `(source, row_id, event_key, lane, state, live, holds) values ('events', '1', '', 0, 'FAILED', 0, 0)`,
			"outbox_row_done":       `(source, row_id, done_at) values ('events', '1', 1)`,
		} {
			mustUp(t, db, rows)
			mustExec(t, db, `insert into `+table+` `+insert)
			if _, err := migrate.Down(t.Context(), db, rows); !errors.Is(err, migrate.ErrPending) || !strings.Contains(err.Error(), table) || outrider.Hint(err) == "" {
				t.Fatalf("got %v, want ErrPending with a hint", err)
			}
			mustCheck(t, db, rows)
			force := rows
			force.Force = true
			mustDown(t, db, force)
		}
	})
}
