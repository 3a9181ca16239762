package rowstore_test

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"go.uber.org/goleak"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/storetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testdb.Reusing(m))
}

// database is one with the tables of the set Rows.
type database struct {
	*sql.DB
	dialect outrider.Dialect
	dsn     string // of SQLite the file
}

// kinds maps the name of a subtest to its database.
var kinds = map[string]func(testing.TB) *database{"Postgres": onPostgres, "MySQL": onMySQL, "MariaDB": onMariaDB, "SQLite": onSQLite}

var serverKinds = []string{"Postgres", "MySQL", "MariaDB"}

// onKinds runs f in a parallel subtest for each of the named kinds. The short form uses the required
// kinds, on which f makes additional checks, or any one kind if there are none.
func onKinds(t *testing.T, names []string, f func(*testing.T, *database), required ...string) {
	t.Helper()
	if len(required) == 0 {
		required = testkit.Variants(t, names...)
	}
	for _, name := range testkit.Form(required, names) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, kinds[name](t))
		})
	}
}

func onPostgres(t testing.TB) *database {
	t.Helper()
	return reused(t, testdb.EnvPostgres, "rows", nil)
}

// onNewPostgres is for tests of privileges, plans and statistics.
func onNewPostgres(t testing.TB) *database {
	t.Helper()
	return migrated(t, connectTo(t, testdb.EnvPostgres, testdb.Postgres(t)))
}

func onMySQL(t testing.TB) *database {
	t.Helper()
	return reused(t, testdb.EnvMySQL, "rows", nil)
}

func onMariaDB(t testing.TB) *database {
	t.Helper()
	return reused(t, testdb.EnvMariaDB, "rows", nil)
}

// reused returns a database from testdb.Reuse that also has the tables of ddl.
func reused(t testing.TB, env, key string, ddl map[outrider.Dialect]string) *database {
	t.Helper()
	return connectTo(t, env, testdb.Reuse(t, env, key, func(dsn string) {
		db := migrated(t, connectTo(t, env, dsn))
		defer db.Close()
		if ddl != nil {
			db.exec(t, ddl[db.dialect])
		}
	}))
}

func connectTo(t testing.TB, env, dsn string) *database {
	t.Helper()
	db := &database{dialect: outrider.Postgres, dsn: dsn}
	var err error
	if env == testdb.EnvPostgres {
		db.DB, err = sql.Open("pgx", dsn)
	} else {
		db.dialect = outrider.MySQL
		db.DB, err = mystore.OpenDB(dsn)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func onSQLite(t testing.TB) *database {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	db, err := sql.Open("sqlite", "file:"+path+"?_txlock=immediate&_pragma=journal_mode(wal)&_pragma=busy_timeout(30000)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return migrated(t, &database{db, outrider.SQLite, path})
}

func migrated(t testing.TB, db *database) *database {
	t.Helper()
	if _, err := migrate.Up(context.Background(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Rows}); err != nil {
		t.Fatal(err)
	}
	return db
}

func (db *database) migrateOps(t testing.TB) {
	t.Helper()
	if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Ops}); err != nil {
		t.Fatal(err)
	}
}

func (db *database) exec(t testing.TB, query string, args ...any) {
	t.Helper()
	if _, err := db.ExecContext(context.Background(), query, args...); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}

// expire implements storetest.Outbox.Expire.
func (db *database) expire(t testing.TB, ttl time.Duration) {
	t.Helper()
	db.exec(t, fmt.Sprintf(`update outbox_row_relays set expires_at = seen_at where abs(expires_at - seen_at - %d) < %d`,
		ttl.Microseconds(), (time.Hour/2).Microseconds()))
}

func (db *database) openTable(table rowstore.Table) (store.Store, error) {
	ctx := context.Background()
	switch db.dialect {
	case outrider.Postgres:
		return pgstore.OpenTable(ctx, pgstore.Config{DSN: db.dsn}, table)
	case outrider.MySQL:
		return mystore.OpenTable(ctx, mystore.Config{DSN: db.dsn}, table)
	default:
		return sqlitestore.OpenTable(ctx, sqlitestore.Config{Path: db.dsn}, table)
	}
}

// answered gives a mapping the required keys that it lacks, for the tests whose subject they are not.
func (db *database) answered(t testing.TB, table rowstore.Table) rowstore.Table {
	t.Helper()
	table.Zone, table.Unit = cmp.Or(table.Zone, "UTC"), cmp.Or(table.Unit, "ms")
	if table.Status != nil && table.Status.Discarded == "" {
		status := *table.Status
		status.Discarded = cmp.Or(status.Published, "PUBLISHED")
		table.Status = &status
	}
	if db.DB == nil { // it has only a DSN
		return table
	}
	columns, err := rowstore.Columns(context.Background(), db.DB, db.dialect, table.Name)
	if err != nil {
		t.Fatal(err)
	}
	if table.CheckOrder(db.dialect, columns) != nil {
		table.Order = append(slices.Clip(table.Order), cmp.Or(table.ID, "id"))
	}
	return table
}

func (db *database) open(t testing.TB, table rowstore.Table) store.Store {
	t.Helper()
	return db.openAsGiven(t, db.answered(t, table))
}

func (db *database) openAsGiven(t testing.TB, table rowstore.Table) store.Store {
	t.Helper()
	s, err := db.openTable(table)
	if err != nil {
		t.Fatalf("%v (%s)", err, outrider.Hint(err))
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// A table with all that can be mapped, under names that need quotes.
var shop = rowstore.Table{
	Name: "shop events", ID: "row", Order: []string{"order"}, EventID: "uid", AggregateType: "kind", AggregateID: "of", Type: "type", Key: "key",
	Payload: "body", ContentType: "media", Headers: "headers", CreatedAt: "made", AvailableAt: "from", PublishedAt: "sent", Zone: "+09:00", Unit: "us",
	Status:   &rowstore.Status{Column: "state", Pending: "NEW", Publishing: "OUT", Published: "DONE", Failed: "DEAD", Discarded: "GONE"},
	Attempts: "tries", Error: "why", NextAttempt: "next", ClaimedBy: "by", ClaimedAt: "since", Version: "version",
}

// shopDDL is the table in each dialect.
var shopDDL = map[outrider.Dialect]string{
	outrider.Postgres: `create table "shop events" (
		row uuid primary key, "order" bigint generated always as identity, uid uuid, kind text not null, "of" text not null, type text not null, key text,
		body bytea, media text not null, headers json, made timestamp not null default (now() at time zone interval '+09:00'), "from" bigint, sent timestamp,
		state varchar(5) not null default 'NEW', tries smallint, why varchar(50), next timestamptz, by varchar(20), since timestamp, version int not null default 0);
		create index on "shop events" (state, "order")`,
	outrider.MySQL: "create table `shop events` (" +
		"`row` binary(16) primary key, `order` bigint auto_increment, uid binary(16), kind varchar(3000) not null, `of` varchar(3000) not null, type varchar(2000) not null, `key` varchar(3000), " +
		"body longblob, media varchar(300) not null, headers longtext, made datetime(6) not null, `from` bigint, sent datetime, " +
		"state enum('NEW','OUT','DONE','DEAD','GONE') not null default 'NEW', tries smallint, why varchar(50), next timestamp(6) null, `by` varchar(20), since datetime(3), version int not null default 0, " +
		"key (`order`), key (state, `order`)) character set utf8mb4 collate utf8mb4_bin",
	outrider.SQLite: `create table "shop events" (
		row text primary key, "order" integer not null unique, uid text, kind text not null, "of" text not null, type text not null, key text,
		body blob, media text not null, headers text, made text not null default (strftime('%Y-%m-%d %H:%M:%f', 'now', '9 hours')), "from" integer, sent text,
		state text not null default 'NEW', tries integer, why varchar(50), next integer, by text, since text, version integer not null default 0);
		create index shop_state on "shop events" (state, "order")`,
}

var nows = map[outrider.Dialect]string{
	outrider.Postgres: `(extract(epoch from clock_timestamp()) * 1000000)::bigint`,
	outrider.MySQL:    `timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6))`,
	outrider.SQLite:   `cast(round((julianday('now') - 2440587.5) * 86400000.0) as integer) * 1000`,
}

// shopTx is a transaction of an application that knows nothing of Outrider.
type shopTx struct {
	*sql.Tx
	db *database
}

func (db *database) begin(t testing.TB) storetest.Tx {
	t.Helper()
	tx, err := db.BeginTx(context.Background(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return shopTx{tx, db}
}

func (x shopTx) Commit(t testing.TB) {
	t.Helper()
	if err := x.Tx.Commit(); err != nil {
		t.Fatal(err)
	}
}

func (x shopTx) Rollback(t testing.TB) {
	t.Helper()
	if err := x.Tx.Rollback(); err != nil {
		t.Fatal(err)
	}
}

func (x shopTx) Add(t testing.TB, events ...outrider.Event) {
	t.Helper()
	for _, e := range events {
		columns := []string{`row`, `uid`, `kind`, `of`, `type`, `key`, `body`, `media`, `headers`}
		headers := maps.Clone(e.Headers)
		if e.Traceparent != "" {
			if headers == nil {
				headers = map[string]string{}
			}
			headers["traceparent"] = e.Traceparent
		}
		doc, err := json.Marshal(headers)
		if err != nil {
			t.Fatal(err)
		}
		key := sql.NullString{String: e.Key, Valid: e.Key != "" || e.Unordered}
		if e.ContentType == "" {
			e.ContentType = "application/json"
		}
		args := []any{x.id(outrider.NewID()), x.id(e.ID), e.AggregateType, e.AggregateID, e.Type, key, e.Payload, e.ContentType, string(doc)}
		values := strings.Split(strings.Repeat("?", len(columns)), "")
		if x.db.dialect == outrider.SQLite {
			columns, values = append(columns, `order`), append(values, `(select coalesce(max("order"), 0) + 1 from "shop events")`)
		}
		if x.db.dialect == outrider.MySQL {
			columns, values = append(columns, `made`), append(values, `utc_timestamp(6) + interval 9 hour`)
		}
		switch {
		case !e.AvailableAt.IsZero():
			columns, values, args = append(columns, `from`), append(values, `?`), append(args, e.AvailableAt.UnixMicro())
		case e.Delay > 0:
			columns, values, args = append(columns, `from`), append(values, nows[x.db.dialect]+` + ?`), append(args, e.Delay.Microseconds())
		}
		query := `insert into "shop events" ("` + strings.Join(columns, `", "`) + `") values (` + strings.Join(values, `, `) + `)`
		switch x.db.dialect {
		case outrider.Postgres:
			for i := range args {
				query = strings.Replace(query, `?`, fmt.Sprint(`$`, i+1), 1)
			}
		case outrider.MySQL:
			query = strings.ReplaceAll(query, `"`, "`")
		}
		if _, err := x.ExecContext(context.Background(), query, args...); err != nil {
			t.Fatalf("%s: %v", query, err)
		}
	}
}

// id is a UUID as the dialect's table has it.
func (x shopTx) id(text string) any {
	if x.db.dialect != outrider.MySQL {
		return text
	}
	var b []byte
	if _, err := fmt.Sscanf(strings.ReplaceAll(text, "-", ""), "%x", &b); err != nil {
		return err.Error()
	}
	return b
}

// Stores on a table that others have made do all that any store does.
func TestStore(t *testing.T) {
	for name, make := range map[string]func(testing.TB) *database{
		"Postgres": func(t testing.TB) *database { return reused(t, testdb.EnvPostgres, "shop", shopDDL) },
		"Pooler": func(t testing.TB) *database {
			testkit.Sample(t, 13, "TestStore/Postgres", "TakeOver")
			db := reused(t, testdb.EnvPostgres, "shop", shopDDL)
			db.dsn = testdb.Pooler(t, testdb.DatabaseName(t, db.dsn)) // only the store uses the pooler
			return db
		},
		"MySQL": func(t testing.TB) *database {
			testkit.Sample(t, 13, "TestStore/Postgres")
			return reused(t, testdb.EnvMySQL, "shop", shopDDL)
		},
		"SQLite": func(t testing.TB) *database {
			testkit.Sample(t, 7, "TestStore/Postgres", "/Lease/")
			db := onSQLite(t)
			db.exec(t, shopDDL[db.dialect])
			return db
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := storetest.Harness{
				Binary: true, ChangesScheduled: true, DistinguishesReleases: true, ReportsClaims: true, OneWriter: name == "SQLite",
				Open: func(t testing.TB) *storetest.Outbox {
					db := make(t)
					return &storetest.Outbox{
						Store: db.open(t, shop), Begin: db.begin, MigrateOps: db.migrateOps, Expire: db.expire,
						Kill:       func(_ testing.TB, s store.Session) { s.(interface{ Kill() }).Kill() },                          //nolint:errcheck // it has it
						LoseAnswer: func(_ testing.TB, s store.Session) { s.(interface{ LoseAnswer(lose bool) }).LoseAnswer(true) }, //nolint:errcheck // as above
					}
				},
			}
			storetest.Run(t, h)
		})
	}
}
