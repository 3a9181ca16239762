package pgstore_test

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
)

// node is a database with an outbox and an application table.
type node struct {
	dsn   string
	db    *sql.DB
	store *pgstore.Store
}

// newNode migrates a new database to a version; 0 is the newest.
func newNode(t *testing.T, version int) node {
	t.Helper()
	n := node{dsn: testdb.Postgres(t)}
	var err error
	if n.db, err = sql.Open("pgx", n.dsn); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.db.Close() })
	n.up(t, migrate.Stream, version)
	execAll(t, n.db, `create table orders (id serial primary key)`)
	if n.store, err = pgstore.Open(t.Context(), pgstore.Config{DSN: n.dsn, PartitionSize: 1000}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.store.Close() })
	return n
}

func (n node) up(t *testing.T, set migrate.Set, version int) {
	t.Helper()
	o := migrate.Options{Dialect: outrider.Postgres, Set: set, To: version}
	if _, err := migrate.Up(t.Context(), n.db, o); err != nil {
		t.Fatal(err)
	}
	if err := migrate.Check(t.Context(), n.db, o); err != nil && (version == 0 || !errors.Is(err, migrate.ErrOlder)) { // tests of migrations start from old versions
		t.Fatal(err)
	}
}

func (n node) text(t *testing.T, query string, args ...any) (s string) {
	t.Helper()
	if err := n.db.QueryRow(query, args...).Scan(&s); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return s
}

const insertEvent = `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('a', 'k', 'T')`

// deliver sends events one at a time, so that the lease's gen changes.
func (n node) deliver(t *testing.T, sk *memsink.Sink) {
	t.Helper()
	for range 40 {
		have := len(sk.Messages())
		execAll(t, n.db, insertEvent)
		arrive(t, sk, have+1, "the next event")
	}
}

// subscribe replicates all tables of pub, which are still empty, to sub.
func subscribe(t *testing.T, pub, sub node) (unsubscribe func()) {
	t.Helper()
	execAll(t, pub.db, `create publication everything for all tables with (publish_via_partition_root)`)
	// Within one cluster, CREATE SUBSCRIPTION would wait for itself to create the slot.
	slot := pub.text(t, `select slot_name from pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
	// The server's own port differs from the DSN's when it runs in a container.
	execAll(t, sub.db, pub.text(t, `select format(
		'create subscription everything connection %L publication everything with (create_slot = false, copy_data = false, slot_name = %L)',
		$1::text || case when $1 like '%?%' then '&' else '?' end || 'port=' || current_setting('port'), $2::text)`, pub.dsn, slot))
	unsubscribe = func() {
		if _, err := sub.db.Exec(`drop subscription if exists everything`); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(unsubscribe)
	return unsubscribe
}

// catchUp waits until a new application row has reached the subscriber.
func catchUp(t *testing.T, pub, sub node) {
	t.Helper()
	id := pub.text(t, `insert into orders default values returning id`)
	untilTrue(t, sub.db, "the application's row is replicated", `select exists (select from orders where id = `+id+`)`)
}

// switchOver leaves one event pending on pub and delivers from sub.
func switchOver(t *testing.T, pub, sub node, unsubscribe func()) {
	t.Helper()
	pending := pub.text(t, insertEvent+` returning event_id`)
	catchUp(t, pub, sub)
	unsubscribe()
	for _, dry := range []bool{true, false} {
		if report, err := sub.store.Rebase(t.Context(), dry); err != nil || report.Pending["main"] != 1 {
			t.Fatalf("rebase (dry %t): %+v, %v", dry, report, err)
		}
	}
	sk := memsink.New(memsink.Config{})
	_, stop := relaying(t, sub.store, sk, relay.Config{})
	arrive(t, sk, 1, "the pending event")
	sub.deliver(t, sk)
	stop()
	if got := sk.Messages(); len(got) != 41 || got[0].ID != pending {
		t.Errorf("%d events arrived, starting with %s; want 41, starting with %s", len(got), got[0].ID, pending)
	}
	joined(t, sub.store, 1) // splits the lease
	if sub.text(t, `select count(*) = count(distinct lease) from outbox_leases`) != "true" {
		t.Error("a lease id was used twice")
	}
}

func TestLogicalReplicationSwitchOver(t *testing.T) {
	pub, sub := newNode(t, 0), newNode(t, 0)
	unsubscribe := subscribe(t, pub, sub)
	sk := memsink.New(memsink.Config{})
	_, stop := relaying(t, pub.store, sk, relay.Config{})
	pub.deliver(t, sk)
	testkit.Until(t, "a partition is added", func() bool { return pub.store.Maintain(t.Context()) == nil && len(partitions(t, pub.db)) > 1 })
	execAll(t, pub.db, `select setval('outbox_events_id_seq', 1500)`) // in a partition that the subscriber lacks
	pub.deliver(t, sk)
	stop()
	switchOver(t, pub, sub, unsubscribe)
}

// The documented procedure resumes a subscription that schema 1 has halted.
func TestLogicalReplicationUpgrade(t *testing.T) {
	pub, sub := newNode(t, 1), newNode(t, 1)
	unsubscribe := subscribe(t, pub, sub)
	// These writes stand for a relay of the first release. From PostgreSQL 18, the publisher refuses the update.
	execAll(t, pub.db, `insert into outbox_leases (destination, lanes, base, hi) values ('old', -1, pg_current_snapshot(), 0)`)
	if pub.text(t, `select current_setting('server_version_num')::int < 180000`) == "true" {
		execAll(t, pub.db, `update outbox_leases set writes = writes + 64`, `delete from outbox_leases`)
	}

	sub.up(t, migrate.Stream, 0)
	execAll(t, sub.db, `create unique index outbox_leases_catch_up on outbox_leases (lease)`,
		`alter table outbox_leases replica identity using index outbox_leases_catch_up`)
	pub.up(t, migrate.Stream, 0)
	catchUp(t, pub, sub)
	execAll(t, sub.db, `alter table outbox_leases replica identity default`, `drop index outbox_leases_catch_up`)

	sk := memsink.New(memsink.Config{})
	_, stop := relaying(t, pub.store, sk, relay.Config{})
	pub.deliver(t, sk)
	stop()
	switchOver(t, pub, sub, unsubscribe)
}

// Inserts, updates and deletes of every table in every set are replicated.
func TestLogicalReplicationOfEveryTable(t *testing.T) {
	pub, sub := newNode(t, 0), newNode(t, 0)
	for _, set := range []migrate.Set{migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops} {
		pub.up(t, set, 0)
		sub.up(t, set, 0)
	}
	subscribe(t, pub, sub)
	tables := strings.Fields(pub.text(t, `select string_agg(tablename, ' ') from pg_publication_tables where tablename <> 'orders'`))
	const required = ` from pg_attribute where attrelid = $1::text::regclass and attnum > 0 and attnotnull and not atthasdef and attidentity = ''`
	compare := func() {
		catchUp(t, pub, sub)
		for _, table := range tables {
			if query := `select count(*) from ` + table; pub.text(t, query) != sub.text(t, query) {
				t.Errorf("%s differs on the subscriber", table)
			}
		}
	}
	for _, table := range tables {
		columns := pub.text(t, `select string_agg(quote_ident(attname), ', ' order by attnum)`+required, table)
		values := pub.text(t, `select string_agg(quote_literal(case atttypid::regtype::text
			when 'text' then 'FAILED' when 'text[]' then '{}' when 'pg_snapshot' then '3:3:' when 'uuid' then repeat('0', 32)
			when 'timestamp with time zone' then 'now' else '1' end), ', ' order by attnum)`+required, table)
		execAll(t, pub.db, fmt.Sprintf(`insert into %[1]s (%[2]s) values (%[3]s); update %[1]s set (%[2]s) = row(%[2]s)`, table, columns, values))
	}
	compare()
	for _, table := range tables {
		execAll(t, pub.db, `delete from `+table)
	}
	compare()
}
