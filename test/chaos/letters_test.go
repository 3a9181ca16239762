//go:build linux

package chaos_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// Events fail at random, and so do their dead letters: in the end each was delivered or has its
// letter, and the others of its key came in order.
func TestDeadLetters(t *testing.T) {
	for name, open := range map[string]func() (outrider.Dialect, string, func(context.Context) (store.Store, error)){
		"Postgres": func() (outrider.Dialect, string, func(context.Context) (store.Store, error)) {
			dsn := testdb.Postgres(t)
			return outrider.Postgres, dsn, func(ctx context.Context) (store.Store, error) {
				return pgstore.Open(ctx, pgstore.Config{DSN: faults.Distant(t, dsn)})
			}
		},
		"MySQL": func() (outrider.Dialect, string, func(context.Context) (store.Store, error)) {
			dsn := testdb.MySQL(t)
			return outrider.MySQL, dsn, func(ctx context.Context) (store.Store, error) {
				return mystore.Open(ctx, mystore.Config{DSN: faults.Distant(t, dsn)})
			}
		},
		"MySQLStream": func() (outrider.Dialect, string, func(context.Context) (store.Store, error)) {
			dsn := testdb.MySQL(t)
			openMySQLStream(t, dsn)
			return outrider.MySQL, dsn, func(ctx context.Context) (store.Store, error) {
				return mystore.OpenStream(ctx, mystore.Config{DSN: faults.Distant(t, dsn)})
			}
		},
		"SQLite": func() (outrider.Dialect, string, func(context.Context) (store.Store, error)) {
			path := filepath.Join(t.TempDir(), "db")
			return outrider.SQLite, path, func(ctx context.Context) (store.Store, error) {
				return sqlitestore.OpenStream(ctx, sqlitestore.Config{Path: path})
			}
		},
	} {
		for _, order := range []relay.Order{relay.Block, relay.Skip} {
			t.Run(name+[]string{"/block", "/skip"}[order], func(t *testing.T) {
				dialect, dsn, open := open()
				letters(t, dialect, dsn, order, open)
			})
		}
	}
}

func letters(t *testing.T, dialect outrider.Dialect, dsn string, order relay.Order, open func(context.Context) (store.Store, error)) {
	t.Helper()
	const n, keys = 600, 20
	db := openDB(t, dialect, dsn)
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: dialect}); err != nil {
		t.Fatal(err)
	}
	st, err := open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	bad := func(m sink.Message) bool { return strings.HasSuffix(string(m.Payload), "7") }
	sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if bad(m) {
			return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid}
		}
		return memsink.Deliver
	}})
	dead := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		if rand.IntN(3) == 0 {
			return sink.Result{Status: sink.Retry, Class: sink.ClassRefused}
		}
		return memsink.Deliver
	}})
	r, err := relay.New(relay.Config{Store: st, Logger: slog.New(slog.DiscardHandler), MaxRecords: 50, SettleTimeout: patience / 2, Destinations: []relay.Destination{{
		Name: "main", Sink: sk, Order: order, DeadLetters: &relay.DeadLetters{Sink: dead},
		Retry: relay.Retry{Base: time.Millisecond, Cap: 2 * time.Millisecond}}}})
	if err != nil {
		t.Fatal(err)
	}
	box, err := outrider.New(outrider.Config{Dialect: dialect})
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		e := outrider.Event{AggregateType: "order", AggregateID: fmt.Sprint(i % keys), Type: "T", Payload: []byte(fmt.Sprint(i))}
		if err := box.Add(t.Context(), outrider.WithoutTransaction(db), e); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	wantDelivered, wantLetters := 0, 0
	stopped := map[int]bool{}
	for i := range n {
		switch isBad := i%10 == 7; {
		case order == relay.Block && stopped[i%keys]:
		case isBad:
			wantLetters++
			stopped[i%keys] = true
		default:
			wantDelivered++
		}
	}
	await(t, time.Minute, fmt.Sprintf("%d are delivered, and %d letters", wantDelivered, wantLetters), func() bool {
		return sk.Len() >= wantDelivered && dead.Len() >= wantLetters
	})
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	last, seen := map[string]int{}, map[string]int{}
	for _, m := range sk.Messages() {
		var i int
		if _, err := fmt.Sscan(string(m.Payload), &i); err != nil || i <= last[m.Key] && last[m.Key] > 0 {
			t.Errorf("%d of key %s came behind %d (%v)", i, m.Key, last[m.Key], err)
		}
		last[m.Key] = i
	}
	for _, m := range dead.Messages() {
		seen[m.ID]++
	}
	if len(seen) != wantLetters || sk.Len() != wantDelivered {
		t.Errorf("%d events have letters, want %d; %d are delivered, want %d", len(seen), wantLetters, sk.Len(), wantDelivered)
	}
}

func openDB(t *testing.T, dialect outrider.Dialect, dsn string) *sql.DB {
	t.Helper()
	var db *sql.DB
	var err error
	switch dialect {
	case outrider.Postgres:
		db, err = sql.Open("pgx", dsn)
	case outrider.MySQL:
		db, err = mystore.OpenDB(dsn)
	default:
		db, err = sql.Open("sqlite", dsn+sqliteOptions)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}
