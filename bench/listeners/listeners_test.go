package listeners

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// meanInterval makes about 18 events a second.
const meanInterval = 55 * time.Millisecond

var check = capturetest.Check

// outbox is an empty outbox whose use can be measured.
type outbox struct {
	store    store.Store
	db       *sql.DB         // the application's connections
	counter  *faults.Counter // of the store's statements; nil on SQLite
	logBytes func() int64    // the size of the write-ahead log so far
}

func BenchmarkListeners(b *testing.B) {
	for _, database := range []struct {
		name string
		open func(*testing.B) outbox
	}{
		{"postgres", openPostgres},
		{"mysql", func(b *testing.B) outbox { return openMySQL(b, testdb.EnvMySQL) }},
		{"mariadb", func(b *testing.B) outbox { return openMySQL(b, testdb.EnvMariaDB) }},
		{"sqlite", openSQLite},
	} {
		for _, listeners := range []int{1, 20, 50} {
			b.Run(fmt.Sprintf("%s/%d", database.name, listeners), func(b *testing.B) { measure(b, database.open(b), listeners) })
		}
	}
}

// measure commits one event at a time, each for the next listener. The counts include the insert and the polls.
func measure(b *testing.B, o outbox, listeners int) {
	b.Helper()
	received := memsink.New(memsink.Config{})
	startRelay(b, o.store, received, listeners)
	events := 0
	deliver := func() time.Duration {
		next := time.After(meanInterval/2 + rand.N(meanInterval))
		_, err := o.db.ExecContext(b.Context(), fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
			values ('order', '%d', 'T%d', '{}')`, events/3, events%listeners))
		check(b, err)
		committed := time.Now()
		events++
		check(b, received.Wait(b.Context(), events))
		delay := time.Since(committed)
		<-next
		return delay
	}
	for range max(listeners, 20) {
		deliver()
	}
	if o.counter != nil {
		o.counter.Take()
	}
	logBytes := o.logBytes()
	var delays []time.Duration
	for b.Loop() {
		delays = append(delays, deliver())
	}
	n := float64(len(delays))
	if o.counter != nil {
		statements := o.counter.Take()
		b.ReportMetric(float64(statements.Total())/n+1, "statements/op")
		if testing.Verbose() {
			b.Logf("\n%v", statements)
		}
	}
	b.ReportMetric(float64(o.logBytes()-logBytes)/n, "log-B/op")
	slices.Sort(delays)
	b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(delays[len(delays)*9/10].Seconds()*1000, "p90-ms")
}

// startRelay runs a relay with the default settings, and with one destination for each event type.
func startRelay(b *testing.B, s store.Store, received *memsink.Sink, listeners int) {
	b.Helper()
	cfg := relay.Config{Store: s, Logger: slog.New(slog.DiscardHandler)}
	for i := range listeners {
		match, err := route.ParseMatch(fmt.Sprint("type:T", i))
		check(b, err)
		cfg.Destinations = append(cfg.Destinations, relay.Destination{Name: fmt.Sprint("listener", i), Sink: received, Select: match})
	}
	r, err := relay.New(cfg)
	check(b, err)
	ctx, stop := context.WithCancel(b.Context())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	b.Cleanup(func() {
		stop()
		check(b, <-done)
		check(b, s.Close())
	})
}

// connect opens the application's connections, and creates the tables.
func connect(b *testing.B, driver, dsn string, dialect outrider.Dialect, sets ...migrate.Set) *sql.DB {
	b.Helper()
	db, err := sql.Open(driver, dsn)
	check(b, err)
	b.Cleanup(func() { db.Close() })
	for _, set := range sets {
		_, err = migrate.Up(b.Context(), db, migrate.Options{Dialect: dialect, Set: set})
		check(b, err)
	}
	return db
}

// count returns a counter for a server, and the address that leads through it.
func count(b *testing.B, dsn string, mysql bool) (*faults.Counter, string) {
	b.Helper()
	address, err := url.Parse(faults.Distant(b, dsn))
	check(b, err)
	counter := faults.NewCounter(b, address.Host, mysql)
	address.Host = counter.Addr()
	return counter, address.String()
}

func openPostgres(b *testing.B) outbox {
	b.Helper()
	dsn := capturetest.NewCluster(b, "wal_level = replica", "fsync = on").DSN("postgres")
	db := connect(b, "pgx", dsn, outrider.Postgres, migrate.Stream)
	counter, dsn := count(b, dsn, false)
	s, err := pgstore.Open(b.Context(), pgstore.Config{DSN: dsn})
	check(b, err)
	return outbox{s, db, counter, func() (n int64) {
		check(b, db.QueryRowContext(b.Context(), `select (pg_current_wal_insert_lsn() - '0/0')::bigint`).Scan(&n))
		return n
	}}
}

func openMySQL(b *testing.B, server string) outbox {
	b.Helper()
	dsn := testdb.New(b, server)
	db := connect(b, "mysql", testdb.MySQLDriverDSN(b, dsn), outrider.MySQL, migrate.Stream, migrate.Positions)
	counter, dsn := count(b, testdb.WithParams(dsn, "tls=false"), true)
	s, err := mystore.OpenStream(b.Context(), mystore.Config{DSN: dsn})
	check(b, err)
	return outbox{s, db, counter, func() (n int64) {
		var name string
		check(b, db.QueryRowContext(b.Context(), `show global status where variable_name in ('Innodb_redo_log_current_lsn', 'Innodb_lsn_current')`).Scan(&name, &n))
		return n
	}}
}

// openSQLite counts all bytes that the process writes, which include those of checkpoints.
func openSQLite(b *testing.B) outbox {
	b.Helper()
	path := filepath.Join(b.TempDir(), "shop.db")
	db := connect(b, "sqlite", path+"?_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)", outrider.SQLite, migrate.Stream)
	s, err := sqlitestore.OpenStream(b.Context(), sqlitestore.Config{Path: path})
	check(b, err)
	return outbox{s, db, nil, func() int64 {
		counts, err := os.ReadFile("/proc/self/io")
		if err != nil {
			b.Skip(err)
		}
		fields := strings.Fields(string(counts))
		n, err := strconv.ParseInt(fields[slices.Index(fields, "wchar:")+1], 10, 64)
		check(b, err)
		return n
	}}
}
