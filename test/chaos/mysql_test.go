//go:build linux

package chaos_test

import (
	"database/sql"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// TestCrashMySQL kills one after the other of two relays that carry from MySQL and from
// MariaDB to NATS JetStream what eight writers commit. The long form is 20 kills in
// 20,000 events on each.
func TestCrashMySQL(t *testing.T) {
	if testing.Short() {
		t.Skip("kills processes for some seconds")
	}
	for name, server := range map[string]func(testing.TB) string{"MySQL": testdb.MySQL, "MariaDB": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			if name == "MySQL" {
				testkit.FullOnly(t, "TestCrashMySQL/MariaDB")
			}
			p := size(plan{kills: 3, events: 1500}, plan{kills: 20, events: 20_000})
			seed := crashSeed(t)
			dsn := server(t)
			db, err := mystore.OpenDB(dsn)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = db.Close() })
			db.SetMaxIdleConns(10)
			w := newWriters(t, db, outrider.MySQL, 8, 60, seed)
			url := runNATS(t)
			seen, read := followStream(t, url)
			sup := supervise(t, relaySpec{MySQL: dsn, NATS: url, Topic: natsSubject,
				TTL: 5 * time.Second, Grace: time.Second, MaxStarts: aimed}, 2)

			c := &campaign{t: t, r: rand.New(rand.NewPCG(seed, 99)), writers: w, seen: seen, sup: sup, plan: p,
				// Killed ones are among them until a successor has joined and has taken its lanes.
				calm: func() bool { return sup.joined() && rowsIn(t, db, "outbox_relays") <= len(sup.slots) }}
			c.run()
			nothingLeft(t, db)
			c.judge(read())
		})
	}
}

// nothingLeft checks that nothing is in hand, waits or has failed.
func nothingLeft(t testing.TB, db *sql.DB) {
	t.Helper()
	for _, table := range []string{"outbox_exceptions", "outbox_claims", "outbox_relays"} {
		if n := rowsIn(t, db, table); n != 0 {
			t.Errorf("%d rows are left in %s", n, table)
		}
	}
}

func rowsIn(t testing.TB, db *sql.DB, table string) (n int) {
	t.Helper()
	if err := db.QueryRow(`select count(*) from ` + table).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}
