package dbcheck

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// The application's transaction is the older one, so it would be reported first.
func TestIdleTransactionThatOnlyInsertedIsNotReported(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Form([]string{testdb.EnvPostgres, testdb.EnvMySQL}, []string{testdb.EnvPostgres, testdb.EnvMySQL, testdb.EnvMariaDB}) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			dsn, driver, dialect, ownID := testdb.New(t, server), "pgx", outrider.Postgres, "select pg_backend_pid()"
			idle := "select state_change < now() - interval '5 s' from pg_stat_activity where pid = %d"
			if server != testdb.EnvPostgres {
				dsn, driver, dialect, ownID = testdb.MySQLDriverDSN(t, dsn), "mysql", outrider.MySQL, "select connection_id()"
				idle = "select time >= 5 from information_schema.processlist where id = %d"
			}
			s := Server{Dialect: dialect, DB: session(t, driver, dsn,
				"create table outbox_tasks (id int primary key, status int)", "insert into outbox_tasks values (1, 0)")}
			begin := func(statement string) *sql.Tx {
				tx, err := session(t, driver, dsn).BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelReadCommitted})
				if err == nil {
					_, err = tx.Exec(statement)
				}
				if err != nil {
					t.Fatal(err)
				}
				return tx
			}
			begin("insert into outbox_tasks values (2, 0)")
			worker := begin("select id from outbox_tasks for update skip locked")
			var id int64
			if err := worker.QueryRow(ownID).Scan(&id); err != nil {
				t.Fatal(err)
			}
			testkit.Until(t, "five idle seconds", func() (done bool) {
				return s.DB.QueryRow(fmt.Sprintf(idle, id)).Scan(&done) == nil && done
			})
			want := func(delay Delay, session string) {
				testkit.Eventually(t, func() error {
					found, err := s.CheckIdleTransactions(t.Context(), "outbox_tasks", delay)
					if err != nil {
						t.Fatal(err)
					}
					if session == "" && len(found) == 0 || session != "" && len(found) == 1 && strings.HasPrefix(found[0].Message, session) {
						return nil
					}
					return fmt.Errorf("got %+v, want %q", found, session)
				})
			}
			want(OnTime, fmt.Sprintf("session %d ", id))
			if err := worker.Rollback(); err != nil {
				t.Fatal(err)
			}
			want(Late, "")
		})
	}
}

func TestMySQLWithoutProcessReportsTheWaitingStatement(t *testing.T) {
	t.Parallel()
	dsn := testdb.MySQLDriverDSN(t, testdb.New(t, testkit.Variants(t, testdb.EnvMySQL, testdb.EnvMariaDB)[0]))
	admin := session(t, "mysql", dsn, "create table outbox_leases (id int primary key)", "insert into outbox_leases values (1)")
	config, err := mysql.ParseDSN(dsn)
	if err != nil {
		t.Fatal(err)
	}
	config.User = config.DBName[max(0, len(config.DBName)-32):]
	session(t, "mysql", dsn, "create user "+config.User, "grant all on "+config.DBName+".* to "+config.User, "begin", "select id from outbox_leases for update")
	t.Cleanup(func() { _, _ = admin.Exec("drop user " + config.User) })
	s, waiter := Server{Dialect: outrider.MySQL, DB: session(t, "mysql", config.FormatDSN())}, session(t, "mysql", config.FormatDSN())
	go func() { _, _ = waiter.ExecContext(t.Context(), "update outbox_leases set id = 2") }() // it is canceled
	testkit.Eventually(t, func() error {
		found, err := s.CheckIdleTransactions(t.Context(), "outbox_events", Stalled)
		if err != nil {
			t.Fatal(err)
		}
		if len(found) != 1 || !strings.Contains(found[0].Message, "outbox_leases") || !strings.Contains(found[0].Fix, "PROCESS") {
			return fmt.Errorf("got %+v", found)
		}
		return nil
	})
}
