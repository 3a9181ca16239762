package rowstore_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Two outboxes as teams have built them, with their tables as they are, written to by
// plain SQL.

// orders is one whose publisher knew no locks: states PENDING, PUBLISHED and FAILED, and a
// count of failures.
var orders = rowstore.Table{
	Name: "order_outbox", EventID: "event_id", AggregateType: "aggregate_type", AggregateID: "aggregate_id", Type: "event_type", Payload: "payload",
	CreatedAt: "created_at", PublishedAt: "published_at", Status: &rowstore.Status{Failed: "FAILED"}, Attempts: "retry_count", NextAttempt: "next_retry_at",
}

var ordersDDL = map[outrider.Dialect]string{
	outrider.Postgres: `create table order_outbox (id bigint generated always as identity primary key, event_id uuid not null unique, aggregate_type varchar(50) not null,
		aggregate_id varchar(50) not null, event_type varchar(100) not null, payload text not null, status varchar(20) not null, retry_count int not null default 0,
		next_retry_at timestamptz, created_at timestamptz not null default now(), published_at timestamptz);
		create index on order_outbox (status, id)`,
	outrider.MySQL: `create table order_outbox (id bigint auto_increment primary key, event_id char(36) not null unique, aggregate_type varchar(50) not null,
		aggregate_id varchar(50) not null, event_type varchar(100) not null, payload text not null, status varchar(20) not null, retry_count int not null default 0,
		next_retry_at timestamp(6) null, created_at timestamp(6) not null default current_timestamp(6), published_at timestamp(6) null, key (status, id))`,
}

// relays runs one over a table until the test ends, or stop.
func relays(t testing.TB, s store.Store, sk sink.Sink, change ...func(*relay.Config)) (stop func()) {
	t.Helper()
	cfg := relay.Config{Store: s, Gate: relay.NewGate(), Logger: slog.New(slog.DiscardHandler), Grace: 10 * time.Second,
		MaintainEvery: 100 * time.Millisecond, Destinations: []relay.Destination{{Name: "main", Sink: sk}}}
	for _, f := range change {
		f(&cfg)
	}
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

func (db *database) until(t testing.TB, what, query string) {
	t.Helper()
	testkit.Until(t, what+" ("+query+")", func() bool {
		var is sql.NullBool
		if err := db.QueryRowContext(context.Background(), query).Scan(&is); err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		return is.Bool
	})
}

func (db *database) text(t testing.TB, query string) (s string) {
	t.Helper()
	if err := db.QueryRowContext(context.Background(), query).Scan(&s); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return s
}

func TestOrders(t *testing.T) {
	for name, make := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "MySQL": onMySQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := make(t)
			db.exec(t, ordersDDL[db.dialect])
			add := func(aggregate, columns, values string) (id string) {
				id = outrider.NewID()
				db.exec(t, fmt.Sprintf(`insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status%s)
					values ('%s', 'order', '%s', 'OrderPlaced', '{"n": 1}', 'PENDING'%s)`, columns, id, aggregate, values))
				return id
			}
			first := add("a", "", "")
			add("bad", "", "")
			add("bad", "", "")
			// The old publisher has planned a retry, which the next event of its key waits for.
			soon := `now() + interval '1 second'`
			if db.dialect == outrider.MySQL {
				soon = `utc_timestamp(6) + interval 1 second`
			}
			sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
				if m.AggregateID == "bad" {
					return sink.Result{Status: sink.Retry, Class: sink.ClassRefused}
				}
				return memsink.Deliver
			}})
			relays(t, db.open(t, orders), sk, func(c *relay.Config) {
				c.Destinations[0].Retry = relay.Retry{Base: 10 * time.Millisecond, Cap: 20 * time.Millisecond, MaxAttempts: 5}
			})
			db.until(t, "one is published", `select count(*) = 1 from order_outbox where status = 'PUBLISHED'`)
			late := add("late", ", retry_count, next_retry_at", ", 3, "+soon)
			behind := add("late", "", "")
			db.until(t, "three are published", `select count(*) = 3 from order_outbox where status = 'PUBLISHED' and published_at is not null`)
			db.until(t, "one has failed", `select count(*) = 1 from order_outbox where status = 'FAILED' and retry_count = 5 and next_retry_at is not null`)
			if got := db.text(t, `select retry_count from order_outbox where aggregate_id = 'a'`); got != "0" {
				t.Errorf("what was sent at once has a count of %s", got)
			}
			if got := db.text(t, `select count(*) from order_outbox where aggregate_id = 'bad' and status = 'PENDING' and retry_count = 0`); got != "1" {
				t.Errorf("behind the one that failed %s wait", got)
			}
			var ids []string
			for _, m := range sk.Messages() {
				ids = append(ids, m.ID)
				if string(m.Payload) != `{"n": 1}` || m.Type != "OrderPlaced" || m.AggregateType != "order" || m.CreatedAt.IsZero() {
					t.Errorf("sent as %+v", m)
				}
			}
			if !slices.Equal(ids, []string{first, late, behind}) {
				t.Errorf("sent %v, want %v", ids, []string{first, late, behind})
			}
		})
	}
}

// events is one whose publishers mark what they have in hand, with times that have no zone.
func eventsIn(zone string) rowstore.Table {
	return rowstore.Table{
		Name: "outbox_events", Order: []string{"created_at", "id"}, AggregateType: "aggregate_type", AggregateID: "aggregate_id", Type: "event_type", Key: "event_key",
		Payload: "payload", CreatedAt: "created_at", PublishedAt: "published_at", Zone: zone,
		Status: &rowstore.Status{Publishing: "PUBLISHING", Failed: "FAILED"}, Attempts: "retry_count", Error: "last_error",
		ClaimedBy: "locked_by", ClaimedAt: "locked_at", StuckAfter: 50 * time.Second,
	}
}

const eventsDDL = `create table outbox_events (id uuid primary key default gen_random_uuid(), aggregate_type varchar(60) not null, aggregate_id varchar(100) not null,
	event_type varchar(100) not null, event_key varchar(120) not null, payload jsonb not null, status varchar(20) not null default 'PENDING',
	retry_count int not null default 0, last_error text, locked_by varchar(80), locked_at timestamp, created_at timestamp not null default now(), published_at timestamp);
	create index on outbox_events (created_at) where status = 'PENDING'`

// Whatever zone the sessions are in, as the table's times are, all behaves the same.
func TestEventsInAnyZone(t *testing.T) {
	for _, zone := range []string{"Asia/Seoul", "UTC", "America/New_York"} {
		t.Run(zone, func(t *testing.T) {
			t.Parallel()
			db := onPostgres(t)
			db.exec(t, `do $$ begin execute format('alter database %I set timezone = %L', current_database(), '`+zone+`'); end $$`)
			db = &database{db.DB, db.dialect, db.dsn}
			db.SetMaxIdleConns(0) // connections from here on are in the zone
			db.exec(t, eventsDDL)
			insert := `insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key, payload`
			db.exec(t, insert+`) select 'order', 'a', 'Placed', 'k' || i % 3, '{}' from generate_series(1, 30) i`)
			db.exec(t, insert+`) values ('order', 'bad', 'Placed', 'bad', '{}')`)
			// One publisher has died with a row in hand, another one is at work.
			db.exec(t, insert+`, status, locked_by, locked_at) values ('order', 'stuck', 'Placed', 'stuck', '{}', 'PUBLISHING', 'host-1', now() - interval '1 minute')`)
			db.exec(t, insert+`, status, locked_by, locked_at) values ('order', 'busy', 'Placed', 'busy', '{}', 'PUBLISHING', 'host-2', now() + interval '10 minutes')`)
			db.exec(t, insert+`, status) values ('order', 'odd', 'Placed', 'odd', '{}', 'ON_HOLD')`)
			sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
				if m.AggregateID == "bad" {
					return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: fmt.Errorf("no good")}
				}
				return memsink.Deliver
			}})
			s := db.open(t, eventsIn(zone))
			relays(t, s, sk)
			db.until(t, "all are published, and what was stuck", `select count(*) = 31 from outbox_events where status = 'PUBLISHED'
				and abs(extract(epoch from published_at - localtimestamp)) < 600 and locked_by like 'outrider-%'`)
			db.until(t, "one has failed", `select status = 'FAILED' and last_error = 'invalid: no good' and retry_count = 1 from outbox_events where aggregate_id = 'bad'`)
			if got := db.text(t, `select string_agg(status, ' ' order by status) from outbox_events where aggregate_id in ('busy', 'odd')`); got != "ON_HOLD PUBLISHING" {
				t.Errorf("others' rows are %s", got)
			}
			if n := sk.Len(); n != 31 {
				t.Errorf("%d were sent", n)
			}
			for _, m := range sk.Messages() {
				if d := time.Since(m.CreatedAt); d < -time.Minute || d > time.Hour {
					t.Errorf("created %v ago", d)
				}
			}
		})
	}
}

// The old publishers, which lock rows and skip those of others, go on beside the relay:
// nothing is sent twice, and nothing is left.
func TestEventsBesideTheirOldPublisher(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, eventsDDL)
	var mu sync.Mutex
	sent := map[string]int{}
	note := func(id string) {
		mu.Lock()
		defer mu.Unlock()
		sent[id]++
	}
	ctx, stop := context.WithCancel(t.Context())
	var old sync.WaitGroup
	for p := range 2 {
		old.Go(func() {
			for ctx.Err() == nil {
				if err := publishOld(db.DB, fmt.Sprint("old-", p), note); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result { note(m.ID); return memsink.Deliver }})
	table := eventsIn("UTC")
	table.StuckAfter = 5 * time.Minute // nobody dies here
	relays(t, db.open(t, table), sk, func(c *relay.Config) { c.MaxRecords = 50 })
	// Events come until both sides have had a fair part of them, however late one begins,
	// and no faster than they are taken. The relay waits for keys that others have in hand: there are many.
	n, enough := 0, time.Now().Add(2*time.Minute)
	for {
		db.exec(t, fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key, payload)
			select 'order', '%[1]d-' || i, 'Placed', 'k' || (%[1]d + i) %% 1000, '{}' from generate_series(1, 100) i`, n))
		db.until(t, "few wait", `select count(*) < 1000 from outbox_events where status <> 'PUBLISHED'`)
		n += 100
		mu.Lock()
		ours, theirs := sk.Len(), len(sent)-sk.Len()
		mu.Unlock()
		if n >= 3000 && ours >= 100 && theirs >= 100 {
			break
		}
		if time.Now().After(enough) {
			t.Fatalf("of %d events the relay sent %d and the old publishers %d: the test shows nothing", n, ours, theirs)
		}
	}
	db.until(t, "all are published", `select count(*) = 0 from outbox_events where status <> 'PUBLISHED'`)
	stop()
	old.Wait()
	for id, times := range sent {
		if times != 1 {
			t.Errorf("%s was sent %d times", id, times)
		}
	}
	if len(sent) != n {
		t.Errorf("%d of %d were sent", len(sent), n)
	}
}

// publishOld is one round of a publisher as teams write it.
func publishOld(db *sql.DB, name string, send func(id string)) error {
	ctx := context.Background()
	rows, err := db.QueryContext(ctx, `update outbox_events set status = 'PUBLISHING', locked_by = $1, locked_at = now() at time zone 'UTC' where id in (
		select id from outbox_events where status = 'PENDING' order by created_at limit 20 for update skip locked) returning id`, name)
	if err != nil {
		return err
	}
	defer rows.Close() // Err below tells
	var ids []string
	for rows.Next() {
		var id string
		if err := rows.Scan(&id); err != nil {
			return err
		}
		ids = append(ids, id)
	}
	if err := rows.Err(); err != nil {
		return err
	}
	for _, id := range ids {
		send(id)
	}
	if len(ids) == 0 {
		time.Sleep(time.Millisecond)
		return nil
	}
	_, err = db.ExecContext(ctx, `update outbox_events set status = 'PUBLISHED', published_at = now() at time zone 'UTC' where id in ('`+strings.Join(ids, `', '`)+`')`)
	return err
}

// What is refused is tried three times more at once, and then when its next_retry_at has come.
func TestRetriesOfOrders(t *testing.T) {
	for name, make := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "MySQL": onMySQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := make(t)
			db.exec(t, ordersDDL[db.dialect])
			db.exec(t, `insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status) values ('`+outrider.NewID()+`', 'order', 'a', 'OrderPlaced', '1', 'PENDING')`)
			var calls atomic.Int64
			relays(t, db.open(t, orders), memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
				calls.Add(1)
				return sink.Result{Status: sink.Retry, Class: sink.ClassRefused}
			}}), func(c *relay.Config) {
				c.Destinations[0].Retry = relay.Retry{Immediate: 3, Base: time.Hour, Cap: time.Hour}
			})
			later := `now() + interval '59 minutes'`
			if db.dialect == outrider.MySQL {
				later = `utc_timestamp(6) + interval 59 minute`
			}
			db.until(t, "it waits", `select count(*) = 1 from order_outbox where status = 'PENDING' and retry_count = 4 and next_retry_at > `+later)
			if n := calls.Load(); n != 4 {
				t.Errorf("it was tried %d times", n)
			}
		})
	}
}

// Times without zone go back by an hour once a year, and leave one out: events keep the order
// that their column has, and none is left.
func TestSummerTime(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, eventsDDL)
	db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key, payload, created_at)
		select 'order', 'a', 'Placed', 'k', to_jsonb(row_number() over (order by at)), at from (
			select generate_series(timestamp '2026-03-08 01:00', '2026-03-08 01:50', '10 minutes') as at union all
			select generate_series(timestamp '2026-03-08 03:00', '2026-03-08 04:00', '10 minutes') union all
			select generate_series(timestamp '2026-11-01 00:00', '2026-11-01 03:00', '10 minutes')) times order by random()`)
	sk := memsink.New(memsink.Config{})
	relays(t, db.open(t, eventsIn("America/New_York")), sk)
	db.until(t, "all are published", `select count(*) = 0 from outbox_events where status <> 'PUBLISHED'`)
	for i, m := range sk.Messages() {
		if string(m.Payload) != fmt.Sprint(i+1) {
			t.Fatalf("event %s came as number %d", m.Payload, i+1)
		}
	}
}
