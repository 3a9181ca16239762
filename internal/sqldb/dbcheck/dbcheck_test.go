package dbcheck

import (
	"database/sql"
	"path/filepath"
	"slices"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/store"
)

// session returns a pool of one connection that has run the statements.
func session(t *testing.T, driver, dsn string, statements ...string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	db.SetMaxOpenConns(1)
	for _, s := range statements {
		if _, err := db.Exec(s); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
	return db
}

// waitForCodes polls, because InnoDB refreshes its list of transactions only after 100 ms without a read.
func waitForCodes(t *testing.T, s Server, codes ...string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		findings, err := s.Check(t.Context())
		codes = slices.DeleteFunc(codes, func(code string) bool {
			return slices.ContainsFunc(findings, func(f store.Finding) bool { return f.Code == code && f.Fix != "" })
		})
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("%v not in %+v: %v", codes, findings, err)
		}
		if len(codes) == 0 {
			return
		}
	}
}

func TestPostgres(t *testing.T) {
	dsn := testdb.Postgres(t)
	session(t, "pgx", dsn, "select pg_create_physical_replication_slot('doctor_' || pg_backend_pid(), true, true)",
		"create table t (n int)", "begin; insert into t values (1)")
	db := session(t, "pgx", dsn, "set synchronous_commit = off; set default_transaction_isolation = serializable; set default_transaction_read_only = on")
	waitForCodes(t, Server{DB: db, Dialect: outrider.Postgres}, "read-only", "async-commit", "isolation-level", "connections-low", "old-transaction", "slot-lag")
}

func TestMySQL(t *testing.T) {
	for name, create := range map[string]func(testing.TB) string{"mysql": testdb.MySQL, "mariadb": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			dsn := testdb.MySQLDriverDSN(t, create(t))
			session(t, "mysql", dsn, "create table t (n int)", "begin", "insert into t values (1)")
			s := Server{Dialect: outrider.MySQL, Limits: Limits{ClockSkew: time.Minute, TransactionAge: 30 * time.Minute}}
			s.DB = session(t, "mysql", dsn, "set timestamp = unix_timestamp() + 3600", "set time_zone = '+09:00'")
			waitForCodes(t, s, "clock-skew", "connections-low", "old-transaction")
			s.DB = session(t, "mysql", dsn, "set timestamp = unix_timestamp() - 3600")
			waitForCodes(t, s, "clock-skew")
		})
	}
}

func TestSQLite(t *testing.T) {
	db := session(t, "sqlite", filepath.Join(t.TempDir(), "a.db"), "pragma journal_mode = wal", "create table t as select zeroblob(100000)")
	waitForCodes(t, Server{DB: db, Dialect: outrider.SQLite, Limits: Limits{LogBytes: 50_000}}, "wal-large")
}
