package pglogin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var testSettings = Settings{Session: `set search_path = own`, Local: []string{`set local search_path = own`}, ReadCommitted: true}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connectWithSettings(t *testing.T, dsn string) *pgx.Conn {
	t.Helper()
	cfg, err := pgx.ParseConfig(dsn)
	must(t, err)
	testSettings.Apply(cfg)
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// behindProxy returns dsn by way of a proxy.
func behindProxy(t *testing.T, dsn string) (string, *faults.Proxy) {
	t.Helper()
	u, err := url.Parse(dsn)
	must(t, err)
	proxy := faults.NewProxy(t, u.Host)
	u.Host = proxy.Addr()
	return u.String(), proxy
}

func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

func TestPooledConnectionBehavesLikeDirect(t *testing.T) {
	t.Parallel()
	ctx, direct := t.Context(), testdb.Postgres(t)
	admin := connectWithSettings(t, direct)
	_, err := admin.Exec(ctx, `create schema own; create table own.numbers (n int unique deferrable initially deferred)`)
	must(t, err)
	// The pooler rotates the server connections, and resets each after every transaction.
	pooler := testdb.NewPgBouncer(t, direct, "server_round_robin = 1", "server_reset_query_always = 1")
	for _, mode := range []string{"cache_statement", "cache_describe", "describe_exec"} {
		var roundTrips [2]int
		for i, dsn := range []string{direct, pooler.DSN} {
			dsn, proxy := behindProxy(t, dsn+"&default_query_exec_mode="+mode)
			conn := connectWithSettings(t, dsn)
			if Pooled(conn.PgConn()) != (i == 1) {
				t.Fatalf("Pooled = %t for %s", i != 1, dsn)
			}
			before := proxy.RoundTrips()
			t.Run(fmt.Sprint(mode, "/", i), func(t *testing.T) { exercise(t, conn) })
			roundTrips[i] = proxy.RoundTrips() - before
		}
		if roundTrips[1] > roundTrips[0]+2 { // the proxy can miscount a request that it reads in parts
			t.Errorf("%s: %d round trips through the pooler, %d directly", mode, roundTrips[1], roundTrips[0])
		}
	}
}

func exercise(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	const insert = `insert into numbers values ($1)`
	ctx := t.Context()
	_, err := conn.Exec(ctx, `delete from numbers`)
	must(t, err)
	_, err = conn.Exec(ctx, insert, 1)
	must(t, err)
	if _, err := conn.Exec(ctx, insert, 1); sqlState(err) != "23505" {
		t.Errorf("a failed commit returned %v", err)
	}
	if _, err := conn.Exec(ctx, `select repeat('x', 50000 + n)::int from numbers`); sqlState(err) != "22P02" {
		t.Errorf("a long error message became %.100v", err)
	}
	for n, end := range map[int]string{2: "commit", 3: "rollback"} {
		var b pgx.Batch
		b.Queue(`begin`)
		b.Queue(insert, n)
		b.Queue(insert, 10*n)
		b.Queue(end)
		b.Queue(insert, 100*n) // in a transaction of its own, which needs the search path too
		must(t, conn.SendBatch(ctx, &b).Close())
	}
	for _, statements := range [][]string{{`begin`, `select 1 / (n - n) from numbers`, `commit`, `delete from numbers`},
		{`begin`, `commit`, `delete from numbers`, `select 1 / count(*) from numbers`}} {
		var b pgx.Batch
		for _, statement := range statements {
			b.Queue(statement)
		}
		if err := conn.SendBatch(ctx, &b).Close(); sqlState(err) != "22012" {
			t.Errorf("%q returned %v", statements, err)
		}
		_, err = conn.Exec(ctx, `rollback`)
		must(t, err)
	}
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	must(t, err)
	var isolation, numbers, long string
	must(t, tx.QueryRow(ctx, `insert into numbers values (4) returning current_setting('transaction_isolation')`).Scan(&isolation))
	must(t, tx.Rollback(ctx))
	must(t, conn.QueryRow(ctx, `select string_agg(n::text, ' ' order by n), repeat('x', $1) from numbers`, 200_000).Scan(&numbers, &long))
	if isolation != "repeatable read" || numbers != "1 2 20 200 300" || long != strings.Repeat("x", 200_000) || conn.PgConn().TxStatus() != 'I' {
		t.Errorf("isolation %s, numbers %s, %d bytes, transaction status %c", isolation, numbers, len(long), conn.PgConn().TxStatus())
	}
}

func TestUnrecognizedBeginIsRefused(t *testing.T) {
	t.Parallel()
	conn := connectWithSettings(t, testdb.Pooler(t, testdb.DatabaseName(t, testdb.Postgres(t))))
	if err := conn.QueryRow(t.Context(), `/* comment */ begin`).Scan(); !errors.Is(err, errUnsupported) {
		t.Errorf("got %v, want errUnsupported", err)
	}
}

func TestLostServerIsNoRefusal(t *testing.T) {
	t.Parallel()
	dsn, proxy := behindProxy(t, testdb.Postgres(t))
	conn := connectWithSettings(t, testdb.NewPgBouncer(t, dsn).DSN)
	proxy.LoseAnswer(func(request []byte) bool { return strings.Contains(string(request), "create schema") })
	if _, err := conn.Exec(t.Context(), `create schema own`); err == nil || Refused(err) || pgconn.SafeToRetry(err) || !conn.IsClosed() {
		t.Errorf("an ambiguous commit returned %v; closed: %t", err, conn.IsClosed())
	}
}

func TestRestartBehindPoolerEndsConnection(t *testing.T) {
	t.Parallel()
	server := capturetest.NewCluster(t)
	dsn := testdb.NewPgBouncer(t, server.DSN("postgres")).DSN
	conn := connectWithSettings(t, dsn)
	server.Stop(capturetest.Shutdown)
	server.Start()
	if err := conn.QueryRow(t.Context(), `create schema own`, pgx.QueryExecModeExec).Scan(); !errors.Is(err, errServerChanged) || !conn.IsClosed() {
		t.Errorf("got %v, want errServerChanged; closed: %t", err, conn.IsClosed())
	}
	_, err := connectWithSettings(t, dsn).Exec(t.Context(), `create schema own`) // the first attempt had no effect
	must(t, err)
}
