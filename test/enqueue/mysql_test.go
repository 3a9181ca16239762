package enqueue

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

var my = outrider.Config{Dialect: outrider.MySQL}

// The driver's two ways to send arguments.
const (
	prepared = "interpolateParams=false"
	inText   = "interpolateParams=true"
)

// onMySQL runs a test on both servers that the dialect is for.
func onMySQL(t *testing.T, test func(t *testing.T, db *sql.DB), modes ...string) {
	t.Helper()
	for name, server := range map[string]func(testing.TB) string{"mysql": testdb.MySQL, "mariadb": testdb.MariaDB} {
		for _, mode := range modes {
			t.Run(name+"/"+mode, func(t *testing.T) {
				db := openMySQL(t, server(t), mode)
				if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.MySQL}); err != nil {
					t.Fatal(err)
				}
				test(t, db)
			})
		}
	}
}

func TestMySQLRoundTrip(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) { testRoundTrip(t, db, my) }, prepared, inText)
}

// The clock is the same whatever time zone a session has.
func TestMySQLDelay(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		db.SetMaxOpenConns(1)
		mustExec(t, db, "set time_zone = '+05:30'")
		testDelay(t, db, my, "select cast(unix_timestamp(now(6)) * 1000000 as signed)")
	}, prepared, inText)
}

func TestMySQLAllOrNothing(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		testAllOrNothing(t, db, my, "create trigger refuse before insert on outbox_events for each row if new.event_type = 'bad' then signal sqlstate '45000'; end if", 13107)
	}, inText)
}

func TestMySQLBasics(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) { testBasics(t, db, my) }, prepared)
}

// Eight events of a megabyte, of which an escaped text has two: in one statement
// they would be more than MariaDB takes. One event beyond the limit says so.
func TestMySQLLargePayloads(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		cfg := my
		cfg.MaxPayload = -1
		o := mustNew(t, cfg)
		events := make([]outrider.Event, 8)
		for i := range events {
			events[i] = placed()
			events[i].Payload = make([]byte, 1<<20)
		}
		if err := o.Add(t.Context(), outrider.WithoutTransaction(db), events...); err != nil {
			t.Error(err)
		}
		var limit int
		if err := db.QueryRowContext(t.Context(), "select @@max_allowed_packet").Scan(&limit); err != nil {
			t.Fatal(err)
		}
		events[0].Payload = make([]byte, limit+1)
		err := o.Add(t.Context(), outrider.WithoutTransaction(db), events[0])
		if err == nil || !strings.Contains(outrider.Hint(err), "max_allowed_packet") {
			t.Errorf("%d bytes: %v, hint %q", limit+1, err, outrider.Hint(err))
		}
	}, prepared, inText)
}

// closedConnection fails every statement.
type closedConnection struct{}

func (closedConnection) ExecContext(context.Context, string, ...any) (sql.Result, error) {
	return nil, driver.ErrBadConn
}

func TestMySQLConnectionClosedByLargeEvent(t *testing.T) {
	t.Parallel()
	cfg := my
	cfg.MaxPayload = -1
	for size, want := range map[int]bool{100: false, 17 << 20: true} {
		event := placed()
		event.Payload = make([]byte, size)
		err := mustNew(t, cfg).Add(t.Context(), closedConnection{}, event)
		if !errors.Is(err, driver.ErrBadConn) || strings.Contains(outrider.Hint(err), "max_allowed_packet") != want {
			t.Errorf("%d bytes: %v, hint %q", size, err, outrider.Hint(err))
		}
	}
}

// What the server says of it, and what to do.
func TestMySQLHints(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		for _, c := range []struct {
			cfg  outrider.Config
			want string
		}{
			{outrider.Config{Dialect: outrider.MySQL, Table: "absent"}, "outrider migrate up"},
			{outrider.Config{Dialect: outrider.MySQL, Table: "nowhere.outbox_events"}, "outrider migrate up"},
			{outrider.Config{Dialect: outrider.MySQL, Table: "outbox_leases"}, "outrider migrate status"},
			{outrider.Config{Dialect: outrider.SQLite}, "Config.Dialect sqlite"},
			{outrider.Config{Dialect: outrider.Postgres}, "Config.Dialect postgres"},
		} {
			err := mustNew(t, c.cfg).Add(t.Context(), outrider.WithoutTransaction(db), placed())
			if err == nil || !strings.Contains(outrider.Hint(err), c.want) {
				t.Errorf("%s, %q: %v, hint %q", c.cfg.Dialect, c.cfg.Table, err, outrider.Hint(err))
			}
		}
	}, prepared, inText)
}

// A lock that is waited for too long says that the transaction is to be repeated.
func TestMySQLLockWait(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.ExecContext(t.Context(), "lock tables outbox_events write"); err != nil {
			t.Fatal(err)
		}
		other, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		if _, err := other.ExecContext(t.Context(), "set lock_wait_timeout = 1, innodb_lock_wait_timeout = 1"); err != nil {
			t.Fatal(err)
		}
		if err := mustNew(t, my).Add(t.Context(), other, placed()); !strings.Contains(outrider.Hint(err), "run the whole transaction again") {
			t.Errorf("%v, hint %q", err, outrider.Hint(err))
		}
		if _, err := conn.ExecContext(t.Context(), "unlock tables"); err != nil {
			t.Fatal(err)
		}
	}, prepared)
}

// Ids ascend over the rows of a statement and over statements.
func TestMySQLIDsAscend(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		events := make([]outrider.Event, 15000)
		for i := range events {
			events[i] = placed()
			events[i].AggregateID = fmt.Sprint(i)
		}
		if err := mustNew(t, my).Add(t.Context(), outrider.WithoutTransaction(db), events...); err != nil {
			t.Fatal(err)
		}
		rows := readAll(t, db, outrider.MySQL)
		for i, s := range rows {
			if s.AggregateID != fmt.Sprint(i) || i > 0 && s.EventID <= rows[i-1].EventID {
				t.Fatalf("row %d is %+v behind %+v", i, s, rows[max(i-1, 0)])
			}
		}
		if len(rows) != len(events) {
			t.Errorf("%d rows", len(rows))
		}
	}, prepared)
}

// openMySQL opens what testdb gives, with more of the driver's parameters.
func openMySQL(t testing.TB, dsn, params string) *sql.DB {
	t.Helper()
	db, err := sql.Open("mysql", testdb.WithParams(testdb.MySQLDriverDSN(t, dsn), params))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}
