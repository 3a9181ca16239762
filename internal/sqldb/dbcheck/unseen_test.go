package dbcheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestUncommittedWritesAreReported(t *testing.T) {
	t.Parallel()
	for _, server := range []string{testdb.EnvPostgres, testdb.EnvMySQL} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			dsn, driver, dialect := testdb.New(t, server), "pgx", outrider.Postgres
			if server != testdb.EnvPostgres {
				dsn, driver, dialect = testdb.MySQLDriverDSN(t, dsn), "mysql", outrider.MySQL
			}
			s := Server{Dialect: dialect, DB: session(t, driver, dsn, "create table outbox_events (id int)", "create table outbox_tasks (id int)")}
			tx, err := session(t, driver, dsn).BeginTx(t.Context(), nil)
			for _, statement := range []string{"insert into outbox_events values (1)", "select * from outbox_tasks"} {
				if err == nil {
					_, err = tx.Exec(statement)
				}
			}
			if err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, func() error {
				time.Sleep(150 * time.Millisecond) // see waitForCodes
				if found := s.CheckUnseenWrites(t.Context(), "outbox_events", nil); len(found) != 1 || found[0].Code != "rows-uncommitted" {
					return fmt.Errorf("got %+v", found)
				}
				return nil
			})
			if found := s.CheckUnseenWrites(t.Context(), "outbox_tasks", nil); len(found) > 0 {
				t.Errorf("a table that was only read has %+v", found)
			}
			s.Limits.UnseenWrites = time.Hour
			if found := s.CheckUnseenWrites(t.Context(), "outbox_events", nil); len(found) > 0 {
				t.Errorf("a short transaction has %+v", found)
			}
		})
	}
}

func TestUnservedTableInAnotherSchema(t *testing.T) {
	t.Parallel()
	s := Server{Dialect: outrider.Postgres, Limits: Limits{UnseenWrites: time.Minute}, DB: session(t, "pgx", testdb.Postgres(t), `create schema "Shop"`)}
	for table, leases := range leaseTables {
		names := strings.NewReplacer("{rows}", table, "{leases}", leases)
		for _, c := range []struct {
			name, change string
			configured   []string
			want         int
		}{
			{name: "unserved", want: 1},
			{name: "this table is empty", change: `delete from {rows}`, want: 1},
			{name: "this table gets rows", change: `insert into {rows} values (2, now() - interval '1 s')`},
			{name: "its rows are older", change: `update "Shop".{rows} set created_at = now() - interval '1 day'`},
			{name: "it has only begun", change: `update "Shop".{rows} set created_at = now()`},
			{name: "served", change: `insert into "Shop".{leases} values (1)`},
			{name: "not Outrider's", change: `drop table "Shop".{leases}`},
			{name: "copies", change: `create table "Shop".outbox_capture ()`},
			{name: "another source", configured: []string{"Shop"}},
		} {
			_, err := s.DB.Exec(names.Replace(`drop table if exists {rows}, {leases}, "Shop".{rows}, "Shop".{leases}, "Shop".outbox_capture;
				create table {rows} as select 1 as id, now() - interval '1 h' as created_at;
				create table "Shop".{rows} as select 1 as id, now() - interval '5 min' as created_at union select 2, now();
				create table {leases} (n int); create table "Shop".{leases} (n int);` + c.change))
			if err != nil {
				t.Fatal(err)
			}
			found := s.CheckUnseenWrites(t.Context(), table, c.configured)
			if len(found) != c.want || c.want > 0 && !strings.Contains(found[0].Message, "Shop."+table) {
				t.Errorf("%s, %s: got %+v", table, c.name, found)
			}
		}
	}
}
