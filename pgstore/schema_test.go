package pgstore

import (
	"context"
	"database/sql"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func openSchema(t *testing.T, dsn, schema string, sets ...migrate.Set) *sql.DB {
	t.Helper()
	db, err := OpenDB(Config{DSN: dsn, Schema: schema})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	for _, set := range sets {
		if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Schema: schema, Set: set}); err != nil {
			t.Fatal(err)
		}
	}
	return db
}

func TestDoorbellIgnoresOtherSchemas(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	db := openSchema(t, dsn, "Own", migrate.Stream)
	if err := migrate.Doorbell(t.Context(), db, true); err != nil {
		t.Fatal(err)
	}
	cfg, err := pglogin.ParseDSN(dsn)
	if err != nil {
		t.Fatal(err)
	}
	sessionSettings(streamSettings, searchPath{schema: "Own"}).Apply(cfg)
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.WithoutCancel(t.Context()))
	var own string
	if err := conn.QueryRow(t.Context(), `select `+doorbellPayload).Scan(&own); err != nil {
		t.Fatal(err)
	}
	for _, statement := range []string{
		`listen outrider_events`, `select setval('outbox_doorbell', 2)`, `notify outrider_events, 'schema other'`,
		`insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed')`,
		`notify outrider_events, 'last'`,
	} {
		if _, err := conn.Exec(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	if err := waitForRing(t.Context(), conn, own); err != nil {
		t.Fatal(err)
	}
	if next, err := conn.WaitForNotification(t.Context()); err != nil || next.Payload != "last" {
		t.Errorf("the wait did not end at the trigger's notification: the next one is %+v (error %v)", next, err)
	}
}

func TestAdoptedPathHidesOptionalTablesOfAnotherOutbox(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	openSchema(t, dsn, "Own", migrate.Rows)
	tx, err := openSchema(t, dsn, "", migrate.Ops).BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(t.Context(), localSettings(rowSettings, searchPath{schema: "Own", adopted: true})); err != nil {
		t.Fatal(err)
	}
	for table, want := range map[string]bool{"outbox_row_deliveries": true, "outbox_pauses": false} {
		var found bool
		if err := tx.QueryRowContext(t.Context(), `select `+sqldb.OwnTable(`$1`)+` is not null`, table).Scan(&found); err != nil || found != want {
			t.Errorf("%s: found = %t, want %t (error %v)", table, found, want, err)
		}
	}
}

func TestOpenDBThroughPoolerCommitsEachStatement(t *testing.T) {
	t.Parallel()
	db := openSchema(t, testdb.Pooler(t, testdb.DatabaseName(t, testdb.Postgres(t))), "Own", migrate.Inbox)
	if _, err := db.ExecContext(t.Context(), `create table numbers (n int unique deferrable initially deferred)`); err != nil {
		t.Fatal(err)
	}
	const insert = `insert into numbers values ($1) returning n`
	if err := db.QueryRowContext(t.Context(), insert, 1).Scan(new(int)); err != nil {
		t.Fatal(err)
	}
	rows, err := db.QueryContext(t.Context(), insert, 1)
	if err == nil {
		_, err = sqldb.Collect(rows, sqldb.OneColumn[int])
	}
	if !isCode(err, "23505") {
		t.Errorf("a failed commit must be reported, got %v", err)
	}
	if _, err := db.ExecContext(t.Context(), insert, "text"); err == nil {
		t.Error("an invalid number was accepted")
	}
	var n int
	if err := db.QueryRowContext(t.Context(), `select count(*) from "Own".numbers`).Scan(&n); err != nil || n != 1 {
		t.Errorf("%d rows, want 1 (error %v)", n, err)
	}
}
