package pgcdc_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/pgcdc"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

var check = capturetest.Check

// fixture is a migrated database with the table app (id, k, body).
type fixture struct {
	capturetest.DB
	t     testing.TB
	dsn   string
	admin capture.Admin
	spec  capture.Spec
}

func onPostgres(t testing.TB, c *capturetest.Cluster, mode capture.Mode) *fixture {
	t.Helper()
	name := "db_" + strings.ToLower(rand.Text())
	capturetest.Open(t, "pgx", c.DSN("postgres")).Run("create database "+name,
		"alter database "+name+" set timezone = 'Asia/Kolkata'", "alter database "+name+" set bytea_output = escape")
	return newFixture(t, outrider.Postgres, c.DSN(name)+"&default_query_exec_mode=exec", mode)
}

func onMySQL(t testing.TB, url string) *fixture {
	t.Helper()
	return newFixture(t, outrider.MySQL, testdb.MySQLDriverDSN(t, url), capture.Trigger)
}

func newFixture(t testing.TB, dialect outrider.Dialect, dsn string, mode capture.Mode) *fixture {
	t.Helper()
	f := &fixture{t: t, dsn: dsn, spec: capture.Spec{Mode: mode, Table: "app", Mapping: capture.Mapping{AggregateID: "k", Payload: "body", Order: []string{"id"}}}}
	f.admin = capture.Admin{DB: capture.DB{Dialect: dialect}, Log: pgcdc.Mechanism{}}
	f.DB = capturetest.Open(t, f.choose("pgx", "mysql"), dsn)
	f.admin.DB.DB = f.DB.DB
	for _, set := range []migrate.Set{migrate.Stream, migrate.Capture} {
		_, err := migrate.Up(t.Context(), f.DB.DB, migrate.Options{Dialect: dialect, Set: set})
		check(t, err)
	}
	f.Run(`create table app (id varchar(64), k text, body text)` + f.choose("", " character set utf8mb4"))
	return f
}

func (f *fixture) choose(postgres, mysql string) string {
	if f.admin.DB.Dialect == outrider.Postgres {
		return postgres
	}
	return mysql
}

func (f *fixture) install() capture.Result {
	f.t.Helper()
	r, err := f.admin.Install(f.t.Context(), f.spec)
	check(f.t, err)
	return r
}

// run starts a relay's capture, if the mode needs one.
func (f *fixture) run() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	if c := (pgcdc.Config{DB: f.admin.DB, Spec: f.spec, Interval: 100 * time.Millisecond}); f.spec.Mode == capture.Log {
		c.Logger = slog.New(slog.NewTextHandler(f.t.Output(), nil))
		running.Go(func() { pgcdc.Run(ctx, c) })
	}
	stop = func() { cancel(); running.Wait() }
	f.t.Cleanup(stop)
	return stop
}

func (f *fixture) status() *capture.Status {
	f.t.Helper()
	s, err := f.admin.DB.Status(f.t.Context())
	check(f.t, err)
	return s
}

func (f *fixture) insert(bodies ...string) {
	f.t.Helper()
	for _, body := range bodies {
		f.Run(fmt.Sprintf(`insert into app (id, k, body) values ('%s', 'k', '%[1]s')`, body))
	}
}

func (f *fixture) catchUp() {
	f.t.Helper()
	if f.spec.Mode == capture.Log {
		f.Await(`select lsn >= ` + f.Text(`select pg_current_wal_insert_lsn() - '0/0'`) + ` from outbox_capture`)
	}
}

// events returns the outbox after all committed rows have been captured.
func (f *fixture) events() (events []outrider.Record) {
	f.t.Helper()
	f.catchUp()
	rows, err := f.Query(`select aggregate_type, event_type, coalesce(event_key, aggregate_id), content_type, headers, ` + f.choose(
		`encode(payload, 'hex'), replace(event_id::text, '-', ''), (extract(epoch from created_at) * 1e6)::bigint, (extract(epoch from available_at) * 1e6)::bigint`,
		`hex(payload), lower(hex(event_id)), cast(unix_timestamp(created_at) * 1000000 as signed), available_at`) + ` from outbox_events order by id`)
	check(f.t, err)
	for rows.Next() {
		var e outrider.Record
		var headers []byte
		var payload sql.NullString
		var created, available sql.NullInt64
		check(f.t, rows.Scan(&e.AggregateType, &e.Type, &e.Key, &e.ContentType, &headers, &payload, &e.ID, &created, &available))
		store.DecodeHeaders(headers, &e)
		if payload.Valid {
			e.Payload, err = hex.DecodeString(payload.String)
			check(f.t, err)
		}
		if e.CreatedAt = time.UnixMicro(created.Int64); available.Valid {
			e.AvailableAt = time.UnixMicro(available.Int64)
		}
		events = append(events, e)
	}
	check(f.t, rows.Err())
	return events
}

func (f *fixture) wantPayloads(want string) {
	f.t.Helper()
	var got []string
	for _, e := range f.events() {
		got = append(got, string(e.Payload))
	}
	if strings.Join(got, " ") != want {
		f.t.Fatalf("payloads = %q, want %q", got, want)
	}
}

// wantRefusal returns the hint.
func (f *fixture) wantRefusal(want string) string {
	f.t.Helper()
	_, err := f.admin.Install(f.t.Context(), f.spec)
	if err == nil || !strings.Contains(err.Error()+outrider.Hint(err), want) {
		f.t.Fatalf("Install = %v (%s), want %q", err, outrider.Hint(err), want)
	}
	return outrider.Hint(err)
}
