package migrate_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
)

func TestMySQLStoresIDs(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		for _, c := range []struct {
			set                   migrate.Set
			before                int
			table, column, values string
		}{
			{migrate.Stream, 2, "outbox_events", "event_id", "(aggregate_type, aggregate_id, event_type) values ('a', 'k', 'T'), ('a', 'k', 'T')"},
			{migrate.Tasks, 1, "outbox_tasks", "task_id", "(task_type) values ('T'), ('T')"},
		} {
			newest := migrate.Options{Dialect: outrider.MySQL, Set: c.set, To: c.before + 1}
			previous := migrate.Options{Dialect: outrider.MySQL, Set: c.set, To: c.before}
			insert := func(wantIDs int) {
				t.Helper()
				mustExec(t, db, "insert into "+c.table+c.values)
				var ids int
				err := db.QueryRowContext(t.Context(), "select count(distinct "+c.column+") from "+c.table+" where hex("+c.column+") regexp '^.{12}7...8'").Scan(&ids)
				if err != nil || ids != wantIDs {
					t.Fatalf("%s has %d IDs, want %d: %v", c.table, ids, wantIDs, err)
				}
				if state, err := migrate.Status(t.Context(), db, newest); err != nil || len(state.Drift) > 0 {
					t.Fatalf("drift: %v, %v", state.Drift, err)
				}
			}
			mustUp(t, db, previous)
			insert(0)
			mustUp(t, db, newest)
			mustExec(t, db, "alter table "+c.table+" force") // a rebuild can change the text of a default
			insert(2)
			mustExec(t, db, "delete from outbox_migrations where name = ?", c.column+"s") // as after an interruption
			mustUp(t, db, newest)
			mustDown(t, db, previous)
			insert(2)
		}
	})
}

func TestMySQLMigrationLetsInsertsPassAnOpenTransaction(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		const insert = "insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('a', 'k', 'T')"
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		db := openMySQL(t, dsn)
		mustUp(t, db, migrate.Options{Dialect: outrider.MySQL, To: 2})
		tx, err := db.BeginTx(t.Context(), nil)
		must(err)
		defer tx.Rollback()
		_, err = tx.ExecContext(t.Context(), insert)
		must(err)
		done := make(chan error, 1)
		go func() {
			_, err := migrate.Up(t.Context(), db, my)
			done <- err
		}()
		testkit.Until(t, "the migration to wait or end", func() (waiting bool) {
			must(db.QueryRowContext(t.Context(), "select count(*) > 0 from information_schema.processlist where db = database() and state like '%metadata lock'").Scan(&waiting))
			return waiting || len(done) > 0
		})
		mustExec(t, db, insert)
		must(tx.Commit())
		must(<-done)
	})
}
