package migrate_test

import (
	"database/sql"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// scriptDB is a database to which a test applies scripts.
type scriptDB struct {
	*testing.T
	db      *sql.DB
	dialect outrider.Dialect
}

func newScriptDB(t *testing.T, create func(testing.TB) string) scriptDB {
	t.Helper()
	s, driver, dsn := scriptDB{T: t, dialect: outrider.Postgres}, "pgx", create(t)
	if strings.HasPrefix(dsn, "mysql:") {
		s.dialect, driver, dsn = outrider.MySQL, "mysql", testdb.MySQLDriverDSN(t, dsn)
	}
	var err error
	s.db, err = sql.Open(driver, dsn)
	s.must(err)
	t.Cleanup(func() { s.db.Close() })
	return s
}

func (s scriptDB) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s scriptDB) apply(o migrate.Options, from int) error {
	o.Dialect = s.dialect
	scripts, err := migrate.Scripts(o, from)
	for _, script := range scripts {
		for _, statement := range script.Statements {
			if _, err := s.db.ExecContext(s.Context(), statement); err != nil {
				return err
			}
		}
	}
	return err
}

func (s scriptDB) wantError(err error, text string) {
	s.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestScriptsAlternateWithUp(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL, "mariadb": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			if name == "mariadb" {
				testkit.FullOnly(t, "TestScriptsAlternateWithUp/mysql")
			}
			t.Parallel()
			s := newScriptDB(t, create)
			_, err := migrate.Up(t.Context(), s.db, migrate.Options{Dialect: s.dialect, To: 1})
			s.must(err)
			for _, set := range []migrate.Set{migrate.Stream, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops, migrate.Capture} {
				o := migrate.Options{Dialect: s.dialect, Set: set}
				s.must(s.apply(o, 0))
				s.must(s.apply(o, 0))
				state, err := migrate.Status(t.Context(), s.db, o)
				s.must(err)
				if state.Version != state.Newest || len(state.Drift) > 0 {
					t.Errorf("%s: %+v", set, state)
				}
				s.must(migrate.Check(t.Context(), s.db, o))
			}
		})
	}
}

func TestScriptsRefuseAnApplicationTable(t *testing.T) {
	t.Parallel()
	for want, create := range map[string]func(testing.TB) string{"already exists": testdb.Postgres, "Unknown column": testdb.MySQL} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := newScriptDB(t, create)
			for set, table := range map[migrate.Set]string{migrate.Stream: "outbox_events", migrate.Tasks: "outbox_tasks", migrate.Inbox: "inbox_events"} {
				_, err := s.db.Exec("create table " + table + " (id int)")
				s.must(err)
				s.wantError(s.apply(migrate.Options{Set: set}, 0), want)
			}
		})
	}
}

func TestScriptsCheckVersionAndPayload(t *testing.T) {
	t.Parallel()
	s := newScriptDB(t, testdb.Postgres)
	s.wantError(s.apply(migrate.Options{Set: migrate.Ops}, 1), "apply version 1 of the Outrider set ops first")
	s.must(s.apply(migrate.Options{Set: migrate.Tasks, Payload: outrider.PayloadJSON}, 0))
	s.wantError(s.apply(migrate.Options{Set: migrate.Tasks, Payload: outrider.PayloadBytea}, 0), "outbox_tasks.payload is not of type bytea")
}
