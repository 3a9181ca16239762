package testdb

import (
	"database/sql"
	"slices"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
)

type runnerFunc func()

func (f runnerFunc) Run() int { f(); return 0 }

// fakeTest stands for a test that uses a database.
type fakeTest struct {
	testing.TB
	failed   bool
	cleanups []func()
}

func (u *fakeTest) Failed() bool     { return u.failed }
func (u *fakeTest) Cleanup(f func()) { u.cleanups = append(u.cleanups, f) }

func (u *fakeTest) end() {
	for _, f := range slices.Backward(u.cleanups) {
		f()
	}
}

type reuseFixture struct {
	t     *testing.T
	env   string
	names []string
}

// onEachServer also checks that no database remains after Reusing.
func onEachServer(t *testing.T, test func(t *testing.T, f *reuseFixture)) {
	t.Helper()
	for _, env := range []string{EnvPostgres, EnvMySQL, EnvMariaDB} {
		t.Run(env, func(t *testing.T) {
			f := &reuseFixture{t: t, env: env}
			server := f.run(lookup(t, env))
			if code := Reusing(runnerFunc(func() { test(t, f) })).Run(); code != 0 {
				t.Errorf("exit code %d", code)
			}
			u, _ := f.use("without Reusing")
			u.end()
			query := "SELECT count(*) FROM information_schema.schemata WHERE schema_name"
			if env == EnvPostgres {
				query = "SELECT count(*) FROM pg_database WHERE datname"
			}
			f.expect(server, query+" IN ('"+strings.Join(f.names, "', '")+"')", "0")
		})
	}
}

func (f *reuseFixture) use(key string) (*fakeTest, string) {
	u := &fakeTest{TB: f.t}
	dsn := Reuse(u, f.env, key, func(dsn string) {
		f.run(dsn, "CREATE TABLE unseeded (id serial, n int)",
			"CREATE TABLE seeded (id serial, n int, doc json, note text, twice int GENERATED ALWAYS AS (2 * n) STORED)",
			`INSERT INTO seeded (n, doc) VALUES (7, '["é"]'), (8, NULL)`, "DELETE FROM seeded WHERE n = 8",
			"CREATE VIEW shown AS SELECT id FROM seeded")
	})
	f.names = append(f.names, DatabaseName(f.t, dsn))
	return u, dsn
}

// run executes statements on a new connection, which it leaves open.
func (f *reuseFixture) run(dsn string, statements ...string) *sql.Conn {
	f.t.Helper()
	driver := "pgx"
	if f.env != EnvPostgres {
		driver, dsn = "mysql", MySQLDriverDSN(f.t, dsn)
	}
	db, err := sql.Open(driver, dsn)
	check(f.t, err)
	conn, err := db.Conn(f.t.Context())
	check(f.t, err)
	f.t.Cleanup(func() { _, _ = conn.Close(), db.Close() })
	for _, statement := range statements {
		_, err := conn.ExecContext(f.t.Context(), statement)
		check(f.t, err)
	}
	return conn
}

func (f *reuseFixture) expect(conn *sql.Conn, query, want string) {
	f.t.Helper()
	var got string
	if err := conn.QueryRowContext(f.t.Context(), query).Scan(&got); err != nil || got != want {
		f.t.Errorf("%s = %q, %v; want %q", query, got, err, want)
	}
}

func TestReusedDatabaseEqualsNew(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *reuseFixture) {
		for range 3 {
			u, dsn := f.use("a")
			conn := f.run(dsn, "CREATE TABLE added (id serial)", "INSERT INTO seeded (n) VALUES (9)", "INSERT INTO unseeded (n) VALUES (1)")
			f.expect(conn, "SELECT concat_ws(' ', n, doc, twice) FROM seeded WHERE id = 1 AND note IS NULL", `7 ["é"] 14`)
			f.expect(conn, "SELECT concat_ws(' ', count(*), max(id)) FROM seeded", "2 3")
			f.expect(conn, "SELECT concat_ws(' ', count(*), max(id)) FROM unseeded", "1 1")
			f.run(dsn, "UPDATE seeded SET n = 0", "BEGIN", "DELETE FROM seeded")
			u.end()
			if conn.PingContext(t.Context()) == nil {
				t.Error("a session outlived its test")
			}
		}
		otherKey, _ := f.use("b")
		defer otherKey.end()
		first, _ := f.use("a")
		defer first.end()
		concurrent, _ := f.use("a")
		defer concurrent.end()
		for i, reused := range []bool{true, true, true, false, true, false} {
			if (f.names[i] == f.names[0]) != reused {
				t.Errorf("database %d of %q: want reused = %t", i, f.names, reused)
			}
		}
	})
}

func TestChangedDatabaseIsDiscarded(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *reuseFixture) {
		const failure = "SELECT 'the test fails'"
		changes := []string{failure, "ALTER TABLE seeded ADD extra int", "CREATE INDEX extra ON seeded (n)", "DROP TABLE unseeded",
			"CREATE OR REPLACE VIEW shown AS SELECT id FROM seeded WHERE n > 0"}
		if f.env == EnvPostgres {
			changes = append(changes, "ALTER DATABASE {db} SET work_mem = '1MB'", "GRANT SELECT ON seeded TO PUBLIC", "CREATE SCHEMA extra",
				"ALTER SEQUENCE seeded_id_seq CACHE 5", "CREATE FUNCTION extra() RETURNS int RETURN 1")
		} else {
			changes = append(changes, "ALTER DATABASE {db} CHARACTER SET latin1", "CREATE PROCEDURE extra() SELECT 1",
				"CREATE TRIGGER extra BEFORE INSERT ON seeded FOR EACH ROW SET NEW.n = 0")
		}
		u, dsn := f.use("a")
		for _, change := range changes {
			f.run(dsn, strings.ReplaceAll(change, "{db}", DatabaseName(t, dsn)))
			u.failed = change == failure
			u.end()
			before := dsn
			if u, dsn = f.use("a"); dsn == before {
				t.Errorf("reused after %s", change)
			}
		}
		u.end()
	})
}
