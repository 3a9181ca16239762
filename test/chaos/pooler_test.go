//go:build linux

package chaos_test

import (
	"database/sql"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// TestCrashThroughPooler kills two relays that share two server connections of a transaction
// pooler. It also kills the pooler, and crashes PostgreSQL while the pooler keeps the relays'
// connections open. The long form has 30 kills in 50,000 events.
func TestCrashThroughPooler(t *testing.T) {
	t.Parallel()
	p, seed, kafka := size(plan{kills: 3, events: 4000}, plan{kills: 30, events: 50_000}), crashSeed(t), testdb.Kafka(t)
	server := capturetest.NewCluster(t)
	pooler := testdb.NewPgBouncer(t, server.DSN("postgres"), "default_pool_size = 2")
	db, err := sql.Open("pgx", server.DSN("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	db.SetMaxIdleConns(10)
	w, topic := newWriters(t, db, outrider.Postgres, 8, 60, seed), makeTopic(t, kafka)
	relays := supervise(t, relaySpec{Postgres: pooler.DSN, Kafka: kafka, Topic: topic, TTL: 3 * time.Second, Grace: time.Second, MaxStarts: aimed}, 2)

	c := &campaign{t: t, r: rand.New(rand.NewPCG(seed, 99)), writers: w, seen: followTopic(t, kafka, topic), sup: relays, plan: p}
	c.during(p.kills/3, func() { pooler.Kill(); pooler.Start() })
	c.during(p.kills*2/3, func() { server.Stop(capturetest.Crash); server.Start() })
	// The last relay to be killed can have delivered everything. Its successor settles that after the expiry.
	c.calm = func() bool {
		var unsettled bool
		err := db.QueryRow(`select exists (select from outbox_leases where json_array_length(open->'open') > 0 or owner is null
			or coalesce(json_array_length(open->'redo'), 0) > 0)`).Scan(&unsettled)
		return err == nil && !unsettled
	}
	c.run()
	noExceptions(t, db)
	c.judge(readTopic(t, kafka, topic))
}
