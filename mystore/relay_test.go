package mystore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// relaying runs a relay until the test ends, or until stop.
func relaying(t testing.TB, s store.Store, sk *memsink.Sink, cfg relay.Config) (stop func()) {
	t.Helper()
	cfg.Store, cfg.Gate, cfg.Logger = s, relay.NewGate(), slog.New(slog.DiscardHandler)
	cfg.Destinations = []relay.Destination{{Name: "main", Sink: sk}}
	cfg.Grace = 10 * time.Second
	r, err := relay.New(patient.Relay(cfg))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("the relay ended with %v", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

// arrive waits until so many messages have arrived.
func arrive(t testing.TB, sk *memsink.Sink, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := sk.Wait(ctx, n); err != nil {
		t.Fatal(err)
	}
}

// appDB is how an application connects: with the server's own defaults, REPEATABLE
// READ among them.
func (db *testDB) appDB(t testing.TB, params ...string) *sql.DB {
	t.Helper()
	c, err := mystore.ParseDSN(testdb.WithParams(db.dsn, params...))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := mysql.NewConnector(c)
	if err != nil {
		t.Fatal(err)
	}
	app := sql.OpenDB(conn)
	t.Cleanup(func() { _ = app.Close() })
	return app
}

// Sixteen writers, two relays and whoever removes what is done work on one table.
// No writer is ever the one who loses a deadlock, or waits until it is told off:
// MYS-02.
func TestWritersNeverDeadlock(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		const writers, each = 16, 60
		app := db.appDB(t)
		db.exec(t, `create table orders (id bigint not null auto_increment primary key, buyer int not null, total int not null, key (buyer))`)
		o, err := outrider.New(outrider.Config{Dialect: outrider.MySQL})
		if err != nil {
			t.Fatal(err)
		}
		sk := memsink.New(memsink.Config{})
		for range 2 {
			relaying(t, db.open(t, mystore.Config{}), sk, relay.Config{MaxRecords: 50})
		}
		var all sync.WaitGroup
		var sent atomic.Int64
		for w := range writers {
			all.Go(func() {
				for i := range each {
					if err := order(app, o, w, i); err != nil {
						t.Errorf("writer %d: %v", w, err)
						return
					}
					sent.Add(2)
				}
			})
		}
		cleaned := make(chan int64)
		ctx, stop := context.WithCancel(t.Context())
		retainer := db.open(t, mystore.Config{})
		go func() { cleaned <- clean(ctx, t, retainer) }()
		all.Wait()
		arrive(t, sk, int(sent.Load()))
		stop()
		if n := <-cleaned; n == 0 {
			t.Error("nothing was removed beside them")
		}
		last := map[string]int{}
		for _, m := range sk.Messages() {
			n, err := strconv.Atoi(string(m.Payload))
			if err != nil {
				t.Fatal(err)
			}
			if before, ok := last[m.Key]; ok && n != before+1 {
				t.Errorf("key %s: %d came behind %d", m.Key, n, before)
			}
			last[m.Key] = n
		}
	})
}

// order is a business transaction with two events of one key.
func order(app *sql.DB, o *outrider.Outbox, w, i int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	tx, err := app.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // nothing to roll back after the commit
	if _, err := tx.ExecContext(ctx, `insert into orders (buyer, total) values (?, ?)`, w, i); err != nil {
		return err
	}
	for j := range 2 {
		e := outrider.Event{AggregateType: "buyer", AggregateID: fmt.Sprint("b", w), Type: "Ordered", Payload: fmt.Append(nil, 2*i+j)}
		if err := o.Add(ctx, tx, e); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// clean removes published events of any age until ctx ends.
func clean(ctx context.Context, t *testing.T, r store.SQLStore) (n int64) {
	t.Helper()
	for ctx.Err() == nil {
		page, err := r.Segments(t.Context(), store.SegmentParams{Periods: store.Periods{Published: time.Microsecond}})
		for i := 0; i < len(page.Segments) && err == nil; i++ {
			if err = r.Drop(t.Context(), page.Segments[i], nil); err == nil {
				n += page.Segments[i].Events
			}
		}
		if err != nil && !errors.Is(err, store.ErrSegmentChanged) {
			t.Errorf("clean up: %v", err)
			break
		}
	}
	return n
}

// A transaction that stays open behind others holds up nobody, and is not passed
// over: ORD-01.
func TestLateCommitIsSent(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		sk := memsink.New(memsink.Config{})
		relaying(t, db.open(t, mystore.Config{}), sk, relay.Config{MaxRecords: 7})
		late, err := db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer late.Rollback() // nothing to roll back after the commit
		const insert = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, event_key) values ('a', ?, 'T', ?, null)`
		if _, err := late.ExecContext(t.Context(), insert, "late", "x"); err != nil {
			t.Fatal(err)
		}
		for i := range 100 {
			db.exec(t, insert, fmt.Sprint(i%5), "x")
		}
		arrive(t, sk, 100)
		if err := late.Commit(); err != nil {
			t.Fatal(err)
		}
		arrive(t, sk, 101)
	})
}
