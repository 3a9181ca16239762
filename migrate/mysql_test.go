package migrate_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

var my = migrate.Options{Dialect: outrider.MySQL}

// onMySQL runs a test on both servers that the dialect is for, or on one in the short form.
func onMySQL(t *testing.T, test func(t *testing.T, dsn string)) {
	t.Helper()
	servers := map[string]func(testing.TB) string{"mysql": testdb.MySQL, "mariadb": testdb.MariaDB}
	for _, name := range testkit.Variants(t, "mysql", "mariadb") {
		t.Run(name, func(t *testing.T) { test(t, servers[name](t)) })
	}
}

func openMySQL(t *testing.T, dsn string) *sql.DB {
	t.Helper()
	config, err := mysql.ParseDSN(testdb.MySQLDriverDSN(t, dsn))
	if err != nil {
		t.Fatal(err)
	}
	config.Logger = &mysql.NopLogger{} // it tells of connections that are broken on purpose
	connector, err := mysql.NewConnector(config)
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(connector)
	t.Cleanup(func() { db.Close() })
	return db
}

func mysqlTables(t *testing.T, db *sql.DB) string {
	t.Helper()
	var s string
	if err := db.QueryRowContext(t.Context(), "select coalesce(group_concat(table_name), '') from information_schema.tables where table_schema = database()").Scan(&s); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestMySQLUpAndDownLeaveNothing(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		if err := migrate.Check(t.Context(), db, my); !errors.Is(err, migrate.ErrMissing) || !strings.Contains(outrider.Hint(err), "outrider migrate up") {
			t.Errorf("empty database: %v, hint %q", err, outrider.Hint(err))
		}
		if up := mustUp(t, db, my); len(up) == 0 || up[0].Name != "outbox" || up[0].AppliedAt.IsZero() {
			t.Errorf("applied: %+v", up)
		}
		mustCheck(t, db, my)
		if again := mustUp(t, db, my); len(again) != 0 {
			t.Errorf("applied again: %+v", again)
		}
		mustDown(t, db, my)
		if left := mysqlTables(t, db); left != "" {
			t.Errorf("down left %s", left)
		}
	})
}

func TestMySQLDownRefusesWhileEventsExist(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		mustUp(t, db, my)
		plain, err := migrate.PlainInsert(my)
		if err != nil {
			t.Fatal(err)
		}
		mustExec(t, db, plain, "order", "42", "OrderPlaced", []byte("{}"), nil)
		if _, err := migrate.Down(t.Context(), db, my); !errors.Is(err, migrate.ErrPending) || outrider.Hint(err) == "" {
			t.Fatalf("got %v, want ErrPending with a hint", err)
		}
		mustCheck(t, db, my)
		force := my
		force.Force = true
		mustDown(t, db, force)
	})
}

// Keys that differ by a space at their end are two.
func TestMySQLKeysAreExact(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		mustUp(t, db, my)
		for _, key := range []string{"k", "k ", "K", " ", ""} {
			mustExec(t, db, "insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key) values ('order', '42', 'OrderPlaced', ?)", key)
		}
		for _, key := range []string{"k", ""} {
			var n int
			if err := db.QueryRowContext(t.Context(), "select count(*) from outbox_events where order_key = ?", key).Scan(&n); err != nil || n != 1 {
				t.Errorf("%q: %d events, %v", key, n, err)
			}
		}
	})
}

func TestMySQLRunnersAtOnce(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) { runAtOnce(t, openMySQL(t, dsn), my) })
}

// The connection breaks behind each of the statements in turn. What is there by
// then is no obstacle to the next run.
func TestMySQLInterrupted(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		u, err := url.Parse(dsn)
		if err != nil {
			t.Fatal(err)
		}
		if u.Query().Has("ssl-ca") {
			t.Skip("the proxy cannot match statements on an encrypted connection")
		}
		proxy := faults.NewProxy(t, u.Host)
		u.Host = proxy.Addr()
		faults.Plaintext(u)
		weak, db := openMySQL(t, u.String()), openMySQL(t, dsn)
		interrupt := func(move func(context.Context, *sql.DB, migrate.Options) ([]migrate.Step, error), statement string) {
			t.Helper()
			met := false
			proxy.LoseAnswer(func(request []byte) bool {
				met = bytes.Contains(request, []byte(statement))
				return met
			})
			if _, err := move(t.Context(), weak, my); err == nil || !met {
				t.Errorf("%s: sent: %v, %v", statement, met, err)
			}
		}
		first := my
		first.To = 1
		printed, err := migrate.SQL(first)
		if err != nil {
			t.Fatal(err)
		}
		made := regexp.MustCompile(`(?m)^create table if not exists (\w+)`).FindAllStringSubmatch(printed, -1)
		if len(made) < 2 {
			t.Fatalf("no tables in\n%s", printed)
		}
		for _, m := range made {
			interrupt(migrate.Up, m[0])
			if err := migrate.Check(t.Context(), db, my); !errors.Is(err, migrate.ErrMissing) || !strings.Contains(outrider.Hint(err), "run: outrider migrate up") {
				t.Errorf("behind %s: %v, hint %q", m[0], err, outrider.Hint(err))
			}
			mustUp(t, db, my)
			mustCheck(t, db, my)
			mustDown(t, db, my)
		}
		interrupt(migrate.Up, "create table if not exists outbox_deliveries")
		if err := migrate.Check(t.Context(), db, my); !errors.Is(err, migrate.ErrOlder) {
			t.Errorf("within version 2: %v", err)
		}
		mustUp(t, db, my)
		mustCheck(t, db, my)
		mustDown(t, db, my)
		interrupt(migrate.Up, "insert into outbox_migrations")
		mustUp(t, db, my)
		mustCheck(t, db, my)
		for _, m := range made[1:] {
			interrupt(migrate.Down, "drop table if exists "+m[1])
			mustDown(t, db, my)
			if left := mysqlTables(t, db); left != "" {
				t.Errorf("behind the drop of %s, down left %s", m[1], left)
			}
			mustUp(t, db, my)
			mustCheck(t, db, my)
		}
	})
}

func TestMySQLDrift(t *testing.T) {
	for _, c := range []struct{ name, change, want string }{
		{"column dropped", "alter table outbox_events drop column content_type", "column outbox_events.content_type is missing"},
		{"index dropped", "drop index outbox_events_state_idx on outbox_events", "index outbox_events.outbox_events_state_idx is missing"},
		{"type", "alter table outbox_exceptions modify attempts bigint not null default 0", "column outbox_exceptions.attempts was changed from: int not null default 0; to: bigint"},
		{"nullable", "alter table outbox_leases modify epoch bigint default 0", "column outbox_leases.epoch was changed"},
		{"default", "alter table outbox_events alter state set default 'PUBLISHED'", "column outbox_events.state was changed"},
		{"collation", "alter table outbox_events modify event_type varchar(2048) collate utf8mb4_general_ci not null", "column outbox_events.event_type was changed"},
		{"engine", "alter table outbox_relays engine = MyISAM", "table outbox_relays was changed from: innodb; to: myisam"},
		{"table dropped", "drop table outbox_claims", "column outbox_claims.alone is missing"},
		{"needed column", "alter table outbox_events add tenant varchar(10) not null", "column outbox_events.tenant was added"},
		{"unique index", "create unique index one_per_event on outbox_events (event_id, id)", "index outbox_events.one_per_event was added: unique"},
		{"other index definition", "alter table outbox_events drop key outbox_events_event_id_idx, add key outbox_events_event_id_idx (event_id, state)", "index outbox_events.outbox_events_event_id_idx was changed"},
		{"foreign key", "alter table outbox_leases add constraint mine foreign key (source) references outbox_sources (source)", "constraint outbox_leases.mine was added"},
	} {
		t.Run(c.name, func(t *testing.T) {
			onMySQL(t, func(t *testing.T, dsn string) {
				db := openMySQL(t, dsn)
				mustUp(t, db, my)
				mustExec(t, db, c.change)
				if err := migrate.Check(t.Context(), db, my); !errors.Is(err, migrate.ErrDrift) || !strings.Contains(err.Error(), c.want) {
					t.Errorf("got  %v\nwant %s", err, c.want)
				}
			})
		})
	}
}

// What does no harm is listed, and stops nobody.
func TestMySQLHarmlessAdditions(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		mustUp(t, db, my)
		for _, change := range []string{
			"create index mine on outbox_events (created_at)",
			"alter table outbox_events add tenant text, add region varchar(9) not null default ''",
			"create trigger seen after insert on outbox_events for each row set @seen = 1",
		} {
			mustExec(t, db, change)
			mustCheck(t, db, my)
		}
		if st, err := migrate.Status(t.Context(), db, my); err != nil || len(st.Drift) != 4 {
			t.Errorf("%q, %v", st.Drift, err)
		}
	})
}

// Tables that were dumped and read into the other kind of server, or into a newer
// one: how it writes an expression says nothing, of which types they are does.
func TestMySQLOtherServer(t *testing.T) {
	text := func(t *testing.T, dsn string) (out string) {
		db := openMySQL(t, dsn)
		mustUp(t, db, my)
		if err := db.QueryRowContext(t.Context(), "select fingerprint from outbox_migrations order by version desc limit 1").Scan(&out); err != nil {
			t.Fatal(err)
		}
		return out
	}
	one, two := testdb.MySQL(t), testdb.MariaDB(t)
	for dsn, other := range map[string]string{one: text(t, two), two: text(t, one)} {
		db := openMySQL(t, dsn)
		mustExec(t, db, "update outbox_migrations set fingerprint = ?", other)
		mustCheck(t, db, my)
		mustExec(t, db, "alter table outbox_events modify event_type varchar(2048)")
		if err := migrate.Check(t.Context(), db, my); !errors.Is(err, migrate.ErrDrift) {
			t.Errorf("got %v, want ErrDrift", err)
		}
	}
}

func TestMySQLHistory(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) { testHistory(t, openMySQL(t, dsn), my) })
}

// What migrate.SQL prints is what Up does, and bears being run twice.
func TestMySQLSQL(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		first := my
		first.To = 1
		text, err := migrate.SQL(first)
		if err != nil {
			t.Fatal(err)
		}
		ddl, insert, _ := strings.Cut(text, "\ninsert into outbox_migrations")
		insert, _, _ = strings.Cut(insert, ";\n")
		for range 2 {
			for statement := range strings.SplitSeq(ddl, ";\n") {
				if strings.Contains(statement, "create table") {
					mustExec(t, db, statement)
				}
			}
		}
		mustExec(t, db, "insert into outbox_migrations"+insert)
		if again := mustUp(t, db, first); len(again) != 0 {
			t.Errorf("applied again: %+v", again)
		}
		mustUp(t, db, my)
		mustCheck(t, db, my)
		mustExec(t, db, "drop table outbox_migrations")
		if err := migrate.Check(t.Context(), db, my); !errors.Is(err, migrate.ErrMissing) || !strings.Contains(outrider.Hint(err), "outrider migrate sql") {
			t.Errorf("got %v, hint %q", err, outrider.Hint(err))
		}
		if _, err := migrate.Up(t.Context(), db, my); !errors.Is(err, migrate.ErrMissing) || outrider.Hint(err) == "" {
			t.Errorf("up on tables that something else made: %v", err)
		}
	})
}

// Whoever may only read can check, and is told what migrating needs.
func TestMySQLRights(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		name := testdb.DatabaseName(t, dsn)
		user := "u" + name[len(name)-12:] // as unique as the database, users being the server's
		mustExec(t, db, "create user "+user+" identified by 'pw'")
		t.Cleanup(func() { mustExec(t, db, "drop user "+user) })
		mustExec(t, db, "grant select on "+name+".* to "+user)
		limited := openMySQL(t, strings.Replace(dsn, "//root@", "//"+user+":pw@", 1))
		if _, err := migrate.Up(t.Context(), limited, my); err == nil || !strings.Contains(outrider.Hint(err), "grant create, create view, drop") {
			t.Errorf("up: %v, hint %q", err, outrider.Hint(err))
		}
		mustUp(t, db, my)
		mustCheck(t, limited, my)
		mustExec(t, db, "grant create, drop, alter, index, select, insert, update, delete on "+name+".* to "+user)
		limited = openMySQL(t, strings.Replace(dsn, "//root@", "//"+user+":pw@", 1)) // sessions keep what they had
		mustDown(t, limited, my)
		mustUp(t, limited, my)
	})
}

func TestMySQLWithoutDatabase(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, strings.Replace(dsn, testdb.DatabaseName(t, dsn), "", 1))
		if _, err := migrate.Up(t.Context(), db, my); err == nil || !strings.Contains(err.Error(), "no database is selected") {
			t.Errorf("got %v", err)
		}
	})
}
