package pgstore

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// insertMixedKeys inserts events with frequent keys, keys that occur once, and no key.
const insertMixedKeys = `insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key)
	select 'a', case when n % 100 = 0 then '' else 'order-' || n % 97 end, 'T', case n % 10
		when 1 then '주문 ' || n % 89
		when 2 then 'ORDER-' || n % 97
		when 3 then (array['NULL', '{"a",\}', ' ', U&'\00e9', U&'e\0301', repeat('x', 200)])[1 + n / 10 % 6]
		when 4 then ''
		when 5 then 'once-' || n end
	from generate_series(1, $1::int) n`

func openMigrated(t *testing.T) *Store {
	t.Helper()
	dsn := testdb.Postgres(t)
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	db := stdlib.OpenDB(*cfg)
	defer db.Close()
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres}); err != nil {
		t.Fatal(err)
	}
	s, err := Open(t.Context(), Config{DSN: dsn})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// lanesInGo returns the lane of each row, without the SQL expression.
func lanesInGo(t *testing.T, s *Store) map[string]int {
	t.Helper()
	lanes := map[string]int{}
	var id int64
	var key string
	var unordered bool
	rows, _ := s.pool.Query(t.Context(), `select id, coalesce(event_key, aggregate_id), event_key is not distinct from '' from outbox_events`)
	if _, err := pgx.ForEachRow(rows, []any{&id, &key, &unordered}, func() error {
		lane := outrider.Lane(key)
		if unordered {
			lane = int(id % outrider.Lanes)
		}
		lanes[strconv.FormatInt(id, 10)] = lane
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return lanes
}

// customPlans counts the custom plans that the store's connections made for a statement.
func customPlans(t *testing.T, s *Store, sql string) (total int) {
	t.Helper()
	conns := make([]*pglogin.Conn, s.cfg.MaxConns)
	for i := range conns {
		var err error
		if conns[i], err = s.pool.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, conn := range conns {
		var n int
		var mode string
		err := conn.QueryRow(t.Context(), `select coalesce(sum(custom_plans), 0), current_setting('plan_cache_mode')
			from pg_prepared_statements where statement = $1`, sql).Scan(&n, &mode)
		conn.Release()
		if err != nil || mode != "force_generic_plan" {
			t.Errorf("after the drain, plan_cache_mode is %q: %v", mode, err)
		}
		total += n
	}
	return total
}

// drainLease claims and settles up to pages pages, and returns the records.
func drainLease(t *testing.T, ses store.Session, l store.Lease, pages int) (records []outrider.Record) {
	t.Helper()
	for range pages {
		c, err := ses.Claim(t.Context(), store.ClaimParams{Lease: l, MaxRecords: 1000, MaxBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Records) == 0 && c.More {
			continue
		}
		if len(c.Records) == 0 {
			break
		}
		records = append(records, c.Records...)
		if err := ses.Commit(t.Context(), store.CommitParams{Lease: l, Start: []*store.Claim{c}}); err != nil {
			t.Fatal(err)
		}
		published := slices.Repeat([]store.Outcome{{State: store.Published}}, len(c.Records))
		if err := ses.Commit(t.Context(), store.CommitParams{Lease: l, Settle: []store.Settlement{{Claim: c, Outcomes: published}}}); err != nil {
			t.Fatal(err)
		}
	}
	return records
}

// A lease loses lanes in the middle of a backlog, and other leases drain the rest.
func TestListedKeysSelectTheEventsOfTheLanes(t *testing.T) {
	t.Parallel()
	s := openMigrated(t)
	if _, err := s.pool.Exec(t.Context(), insertMixedKeys, 2*keySampleIDs+5000); err != nil {
		t.Fatal(err)
	}
	unsent := lanesInGo(t, s)
	ses, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Minute,
		Destinations: []store.Destination{{Name: "d"}}})
	if err != nil {
		t.Fatal(err)
	}
	acquire := func(lanes int) []store.Lease {
		leases, err := ses.Acquire(t.Context(), store.AcquireParams{Destination: "d", Lanes: lanes})
		if err != nil {
			t.Fatal(err)
		}
		return leases
	}
	drain := func(l store.Lease, pages int) {
		for _, r := range drainLease(t, ses, l, pages) {
			if lane, ok := unsent[r.Row]; !ok || !l.Lanes.Has(lane) {
				t.Fatalf("lanes %v claimed row %s with key %q, which is a duplicate or in another lane", l.Lanes, r.Row, r.Key)
			}
			delete(unsent, r.Row)
		}
	}
	first := acquire(32)[0]
	drain(first, 1)
	if first, err = ses.Release(t.Context(), first, first.Lanes.First(20)); err != nil {
		t.Fatal(err)
	}
	for _, l := range append(acquire(outrider.Lanes), first) {
		drain(l, 100)
	}
	if len(unsent) > 0 {
		t.Errorf("%d events were not claimed", len(unsent))
	}
	if n := customPlans(t, s, s.sql.newerListed); n == 0 {
		t.Error("no page was read with listed keys and a custom plan")
	}
}

// A window that begins with late rows is read by the statement againListed.
func TestListedKeysSelectTheSameLateRows(t *testing.T) {
	t.Parallel()
	s := openStore(t)
	insert := func(n int) (snapshot string) {
		if _, err := s.pool.Exec(t.Context(), insertMixedKeys, n); err != nil {
			t.Fatal(err)
		}
		if err := s.pool.QueryRow(t.Context(), `select pg_current_snapshot()::text`).Scan(&snapshot); err != nil {
			t.Fatal(err)
		}
		return snapshot
	}
	base, target := insert(2000), insert(2000)
	insert(2000)
	half := store.AllLanes.First(32)
	keys, err := sampleKeyLanes(t.Context(), s.pool, half, 0)
	if err != nil || len(keys.own) == 0 || len(keys.other) == 0 {
		t.Fatalf("sample %+v: %v", keys, err)
	}
	scanner := &pageScanner{log: s.log, reader: newReader(), keyLanes: keys}
	if err := s.log.checkPartitions(t.Context()); err != nil {
		t.Fatal(err)
	}
	var hashed, listed batch
	p := store.ClaimParams{Lease: store.Lease{Lanes: half}, MaxRecords: 6000, MaxBytes: 1 << 20}
	into := func(b *batch) *pageScan { return &pageScan{pageScanner: scanner, params: p, found: b} }
	args := []any{0, 6000, target, base, 6000}
	if err := errors.Join(into(&hashed).query(t.Context(), s.sql.again, args...), into(&listed).queryListed(t.Context(), s.sql.againListed, args...)); err != nil {
		t.Fatal(err)
	}
	if len(hashed.rows) == 0 || !slices.EqualFunc(listed.rows, hashed.rows, func(a, b row) bool { return a.id == b.id }) {
		t.Errorf("the %d rows read with lists differ from the %d read without", len(listed.rows), len(hashed.rows))
	}
}

func TestOnlyRecurringKeysAreListed(t *testing.T) {
	t.Parallel()
	s := openStore(t)
	// The first sample has mixed keys. In the second, each key has three consecutive events.
	if _, err := s.pool.Exec(t.Context(), insertMixedKeys, keySampleIDs); err != nil {
		t.Fatal(err)
	}
	if _, err := s.pool.Exec(t.Context(), `insert into outbox_events (aggregate_type, aggregate_id, event_type)
		select 'a', 'order-' || n / 3, 'T' from generate_series(1, $1::int) n`, keySampleIDs); err != nil {
		t.Fatal(err)
	}
	half := store.AllLanes.First(32)
	mixed, err := sampleKeyLanes(t.Context(), s.pool, half, 0)
	if err != nil {
		t.Fatal(err)
	}
	listed := slices.Concat(mixed.own, mixed.other)
	for _, key := range listed {
		if key == "" || len(key) > maxListedBytes || strings.HasPrefix(key, "once-") {
			t.Errorf("key %q is listed", key)
		}
		if slices.Contains(mixed.own, key) != half.Has(outrider.Lane(key)) {
			t.Errorf("key %q is in the wrong list", key)
		}
	}
	for _, key := range []string{"order-1", "ORDER-1", "주문 1", "NULL", `{"a",\}`, "\u00e9", "e\u0301"} {
		if !slices.Contains(listed, key) {
			t.Errorf("key %q is not listed", key)
		}
	}
	var k keyLanes
	if use, err := k.prepare(t.Context(), s.pool, half, keySampleIDs, 100*keySampleIDs, 5000); use || err != nil || k.until == 0 {
		t.Errorf("keys that do not recur: lists used: %t, next sample at %d, error: %v", use, k.until, err)
	}
}
