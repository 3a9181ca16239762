// Package ledger_test compares what relays deliver from MySQL's stream layout with a ledger of what
// the application committed.
package ledger_test

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/relay"
)

const (
	writers       = 16
	keysPerWriter = 16
	destination   = "main"
)

// TestLedger commits OUTRIDER_LEDGER_EVENTS events while two relays deliver them.
// OUTRIDER_LEDGER_SEED repeats the choices of the writers.
func TestLedger(t *testing.T) {
	t.Parallel()
	events, seed := setting(t, "OUTRIDER_LEDGER_EVENTS", 8000), setting(t, "OUTRIDER_LEDGER_SEED", rand.Int())
	for name, database := range map[string]func(testing.TB) string{"MySQL": testdb.MySQL, "MariaDB": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			if name == "MariaDB" && os.Getenv("OUTRIDER_LEDGER_EVENTS") == "" {
				testkit.FullOnly(t, "TestLedger/MySQL")
			}
			t.Logf("seed %d", seed)
			run(t, database(t), events, uint64(seed))
		})
	}
}

func setting(t *testing.T, name string, otherwise int) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(otherwise)))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

func run(t *testing.T, dsn string, events int, seed uint64) {
	t.Helper()
	pool, err := mystore.OpenDB(dsn)
	check(t, err)
	defer pool.Close()
	_, err = migrate.Convert(t.Context(), pool, migrate.ConvertOptions{Destinations: []string{destination}})
	check(t, err)
	// The application has the server's defaults, among them REPEATABLE READ.
	app, err := sql.Open("mysql", testdb.MySQLDriverDSN(t, dsn))
	check(t, err)
	defer app.Close()

	began, received := time.Now(), &receiver{}
	stops := []func(){startRelay(t, dsn, "first", received), startRelay(t, dsn, "second", received)}
	var ledger [writers]*writer
	group, ctx := errgroup.WithContext(t.Context())
	for i := range ledger {
		ledger[i] = &writer{number: i, random: rand.New(rand.NewPCG(seed, uint64(i))), goal: (events + i) / writers}
		group.Go(func() error { return ledger[i].write(ctx, app) })
	}
	check(t, group.Wait())
	written := time.Since(began)

	q := sqldb.New(pool, outrider.MySQL, sqldb.Options{}).With(t.Context())
	var order myorder.Status
	for count, progressed := 0, time.Now(); time.Since(progressed) < testkit.Patience; time.Sleep(50 * time.Millisecond) {
		if n := received.count(); n != count {
			count, progressed = n, time.Now()
		}
		if count >= events {
			order, err = myorder.Inspect(q)
			if check(t, err); order.Gaps == 0 {
				break
			}
		}
	}
	for _, stop := range stops {
		stop()
	}
	received.compare(t, ledger)

	var late, rolledBack int
	check(t, q.Row([]any{&late}, `select count(*) from outbox_stream_late`))
	for _, w := range ledger {
		rolledBack += len(w.committed) - w.goal
	}
	t.Logf("%d events committed in %v and delivered in %v; %d were late, and %d more were rolled back",
		events, written.Round(time.Millisecond), time.Since(began).Round(time.Millisecond), late, rolledBack)
	if late == 0 || rolledBack == 0 {
		t.Error("the run did not test both late commits and rollbacks")
	}
	if order.Gaps != 0 || len(order.Warnings) != 0 {
		t.Errorf("at the end: %+v", order)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startRelay gives the relay a store of its own, and with it a sequencer.
func startRelay(t *testing.T, dsn, name string, to *receiver) (stop func()) {
	t.Helper()
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	s, err := mystore.OpenStream(t.Context(), mystore.Config{DSN: dsn, Logger: logger})
	check(t, err)
	// The grace also limits a renewal. After a timeout, the other relay could take over and repeat events.
	r, err := relay.New(patient.Relay(relay.Config{Store: s, Name: name, Logger: logger, Gate: relay.NewGate(),
		Grace:        4 * time.Second,
		Destinations: []relay.Destination{{Name: destination, Sink: to}}}))
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := cmp.Or(<-done, s.Close()); err != nil {
			t.Error(fmt.Errorf("relay %s: %w", name, err))
		}
	})
	t.Cleanup(stop)
	return stop
}
