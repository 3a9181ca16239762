//go:build linux

package chaos_test

import (
	"database/sql"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// theirs is a table of events that a team has made.
type theirs struct {
	insert string // of an id, a key and a payload
	all    string // its ids and payloads
	left   string // how many rows are not published
}

// adoptedEvents is the table of examples/adopted/events.
var adoptedEvents = theirs{
	// The time of the insert, not that of the transaction's beginning: else the table has no order to keep.
	insert: `insert into outbox_events (id, aggregate_type, aggregate_id, event_type, event_key, payload, created_at) values ($1, 'aggregate', $2, 'Counted', $2, $3, clock_timestamp() at time zone 'UTC')`,
	all:    `select id::text, payload from outbox_events`,
	left:   `select count(*) from outbox_events where status <> 'PUBLISHED' or published_at is null`,
}

// TestCrashAdopted kills one after the other of two relays that carry from tables that were
// there already, as examples/adopted has them, to NATS JetStream. The long form is 20 kills in
// 20,000 events on each.
func TestCrashAdopted(t *testing.T) {
	if testing.Short() {
		t.Skip("kills processes for some seconds")
	}
	const (
		orders = `insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status) values (`
		left   = ` where status <> 'PUBLISHED' or published_at is null`
	)
	for name, test := range map[string]struct {
		folder string
		mysql  bool
		theirs
	}{
		"OrdersPostgres": {"orders", false, theirs{orders + `$1, 'aggregate', $2, 'Counted', $3, 'PENDING')`, `select event_id::text, payload from order_outbox`, `select count(*) from order_outbox` + left}},
		"OrdersMySQL":    {"orders", true, theirs{orders + `?, 'aggregate', ?, 'Counted', ?, 'PENDING')`, `select event_id, payload from order_outbox`, `select count(*) from order_outbox` + left}},
		"Events":         {"events", false, adoptedEvents},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "OrdersPostgres" {
				testkit.FullOnly(t, "TestCrashAdopted/OrdersPostgres")
			}
			p := size(plan{kills: 3, events: 1000}, plan{kills: 20, events: 20_000})
			seed := crashSeed(t)
			spec := relaySpec{NATS: runNATS(t), Topic: natsSubject, TTL: 5 * time.Second, Grace: time.Second, MaxStarts: aimed, IdlePoll: time.Second}
			dialect, ddl := outrider.Postgres, "postgres.sql"
			var db *sql.DB
			var err error
			if test.mysql {
				dialect, ddl, spec.MySQL = outrider.MySQL, "mysql.sql", testdb.MySQL(t)
				db, err = mystore.OpenDB(spec.MySQL)
			} else {
				spec.Postgres = testdb.Postgres(t)
				db, err = sql.Open("pgx", spec.Postgres)
			}
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = db.Close() })
			db.SetMaxIdleConns(10)
			folder := filepath.Join("..", "..", "examples", "adopted", test.folder)
			testdb.Script(t, db, filepath.Join(folder, ddl))
			t.Setenv("OUTRIDER_DB", "postgres://unused")
			cfg, err := config.Load(filepath.Join(folder, "outrider.yaml"))
			if err != nil {
				t.Fatal(err)
			}
			spec.Table = cfg.Sources[0].Table
			w := writersTo(t, db, dialect, &test.theirs, 8, 60, seed)
			seen, read := followStream(t, spec.NATS)
			c := &campaign{t: t, r: rand.New(rand.NewPCG(seed, 99)), writers: w, seen: seen, sup: supervise(t, spec, 2), plan: p}
			c.run()
			var n int
			if err := db.QueryRowContext(t.Context(), test.left).Scan(&n); err != nil || n > 0 {
				t.Errorf("%d rows are not published (%v)", n, err)
			}
			c.judge(read())
		})
	}
}
