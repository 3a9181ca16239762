package rowstore_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Of a table that is never written to, an event is sent although its id was that of one which
// was delivered and is gone.
func TestIDsThatComeAgain(t *testing.T) {
	columns := `payload varchar(20), made timestamp(6) default current_timestamp(6))`
	for name, c := range map[string]struct {
		db         func(testing.TB) *database
		ddl, again string
	}{
		"Postgres": {onPostgres, `create table log (id bigint generated always as identity primary key, ` + columns, `truncate log restart identity`},
		"MySQL":    {onMySQL, `create table log (id bigint auto_increment primary key, ` + columns, `truncate log`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := c.db(t)
			db.exec(t, c.ddl)
			sk := memsink.New(memsink.Config{})
			s := db.open(t, rowstore.Table{Name: "log", Payload: "payload", CreatedAt: "made"})
			relays(t, s, sk)
			for i := range 3 {
				db.exec(t, fmt.Sprintf(`insert into log (payload) values ('%d')`, i))
				if err := sk.Wait(t.Context(), i+1); err != nil {
					t.Fatal(err)
				}
				db.exec(t, c.again)
			}
			db.until(t, "notes of rows that are gone are forgotten", `select count(*) = 0 from outbox_row_done`)
		})
	}
	db := onSQLite(t)
	db.exec(t, `create table log (id integer primary key, payload text, uid text, made text)`)
	for _, c := range []struct {
		table rowstore.Table
		want  string
	}{
		{rowstore.Table{}, "can reuse"},
		{rowstore.Table{EventID: "uid", CreatedAt: "made"}, "can reuse"},
		{rowstore.Table{Delivered: "delete"}, "can reuse"},
		{rowstore.Table{Delivered: "delete", EventID: "uid"}, ""},
	} {
		c.table.Name, c.table.Payload = "log", "payload"
		s, err := db.openTable(c.table)
		if err == nil {
			_ = s.Close()
		}
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: %v, want %q", c.table, err, c.want)
		}
	}
}

// Numbers as great as their columns can have them stop nobody.
func TestGreatNumbers(t *testing.T) {
	for name, make := range map[string]func(testing.TB) *database{"MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := make(t)
			db.exec(t, `create table jobs (id bigint unsigned primary key, payload text, status varchar(20) default 'PENDING', tries tinyint default 127, version smallint default 32767)`)
			db.exec(t, `insert into jobs (id, payload) values (15506708318740857342, 'great'), (18446744073709551615, 'greatest'), (7, 'bad'), (9223372036854775807, 'half')`)
			sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
				if string(m.Payload) == "bad" {
					return sink.Result{Status: sink.Retry, Class: sink.ClassRefused}
				}
				return memsink.Deliver
			}})
			s := db.open(t, rowstore.Table{Name: "jobs", Payload: "payload", Attempts: "tries", Version: "version", Status: &rowstore.Status{Publishing: "OUT", Failed: "FAILED"}})
			relays(t, s, sk, func(c *relay.Config) {
				c.Destinations[0].Retry = relay.Retry{Immediate: -1, Base: time.Millisecond, Cap: time.Millisecond, MaxAttempts: 130}
			})
			db.until(t, "all have ended", `select count(*) = 4 from jobs where status = case payload when 'bad' then 'FAILED' else 'PUBLISHED' end`)
			if n, err := s.(store.Operator).Retry(t.Context(), store.Target{ID: "7"}); n != 1 || err != nil {
				t.Errorf("%d are retried, %v", n, err)
			}
			list, err := s.(store.Inspector).Show(t.Context(), "15506708318740857342")
			if err != nil || len(list) != 1 || string(list[0].Record.Payload) != "great" {
				t.Errorf("it is found as %+v (%v)", list, err)
			}
		})
	}
}

// Rows that a column of the table keeps back are not sent, and are no published ones either.
func TestExcept(t *testing.T) {
	onEach(t, `create table jobs (id int primary key, payload varchar(9), blocked boolean, gone varchar(9), sent timestamp null)`, func(t *testing.T, db *database) {
		db.exec(t, `insert into jobs (id, payload, blocked, gone) values (1, 'a', null, null), (2, 'b', true, null), (3, 'c', false, 'x'), (4, 'd', false, null)`)
		sk := memsink.New(memsink.Config{})
		relays(t, db.open(t, rowstore.Table{Name: "jobs", Payload: "payload", PublishedAt: "sent", Except: []string{"blocked", "gone"}}), sk)
		db.until(t, "the others are sent", `select count(*) = 2 from jobs where sent is not null`)
		db.exec(t, `update jobs set blocked = false where id = 2`)
		db.until(t, "and one that is let go", `select count(*) = 3 from jobs where sent is not null`)
		if n := sk.Len(); n != 3 {
			t.Errorf("%d were sent", n)
		}
	})
}

// The table's own count of attempts goes on where a death finds a slow event in hand.
func TestAttemptsOfASlowEvent(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, jobsDDL)
	db.exec(t, `insert into jobs (key, payload, attempts) values ('a', 1, 5)`)
	release := make(chan struct{})
	sk := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		<-release
		return memsink.Deliver
	}})
	relays(t, db.open(t, jobs(false)), sk, func(c *relay.Config) { c.Destinations[0].SlowAfter = 10 * time.Millisecond })
	db.until(t, "it is set aside with its count", `select count(*) = 1 from outbox_row_exceptions where slow = 1 and attempts = 5`)
	close(release)
	db.until(t, "it is published", `select status = 'PUBLISHED' from jobs`)
}

// An event whose row is deleted after it was read, and before its large payload was, is not sent
// without one.
func TestDeletedBeforeItsPayload(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, jobsDDL)
	var sent, empty atomic.Int64
	sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if sent.Add(1); len(m.Payload) == 0 {
			empty.Add(1)
		}
		return memsink.Deliver
	}})
	relays(t, db.open(t, jobs(false)), sk)
	for range 60 {
		db.exec(t, `insert into jobs (key, payload) select 'a' || i, repeat('x', 20000) from generate_series(1, 100) i`)
		db.exec(t, `delete from jobs where status = 'PENDING'`)
	}
	db.exec(t, `insert into jobs (key, payload) values ('last', 'x')`)
	db.until(t, "the last one is sent", `select status = 'PUBLISHED' from jobs where key = 'last'`)
	if n := empty.Load(); n > 0 {
		t.Errorf("%d of %d events were sent without their payload", n, sent.Load())
	}
}

// A table is the same with its schema and without.
func TestNameWithItsSchema(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, `create table log (id bigint generated always as identity primary key, payload text, "made.at" timestamptz default now())`)
	db.exec(t, `insert into log (payload) values ('1')`)
	sk := memsink.New(memsink.Config{})
	for _, name := range []string{"log", "public.log"} {
		stop := relays(t, db.open(t, rowstore.Table{Name: name, Payload: "payload", CreatedAt: "made.at"}), sk)
		db.exec(t, `insert into log (payload) values ('2')`)
		db.until(t, "all are noted", `select count(*) = (select count(*) from log) from outbox_row_done`)
		stop()
	}
	if n := sk.Len(); n != 3 {
		t.Errorf("%d were sent, want 3", n)
	}
}

// Events behind one that has failed go on when somebody gives them other keys.
func TestKeysThatAreChanged(t *testing.T) {
	t.Parallel() // it takes a while until they are looked at anew
	db := onPostgres(t)
	db.exec(t, jobsDDL)
	db.exec(t, `insert into jobs (key, payload) select 'a', i from generate_series(1, 5) i`)
	sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if string(m.Payload) == "1" {
			return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid}
		}
		return memsink.Deliver
	}})
	relays(t, db.open(t, jobs(false)), sk)
	db.until(t, "the first one has failed", `select status = 'FAILED' from jobs where id = 1`)
	db.exec(t, `insert into jobs (key, payload) values ('c', 6)`)
	db.until(t, "the others were passed over", `select status = 'PUBLISHED' from jobs where key = 'c'`)
	db.exec(t, `update jobs set key = 'b' where key = 'a' and id > 1`)
	db.until(t, "the others are sent", `select count(*) = 5 from jobs where status = 'PUBLISHED'`)
}

// A relay that may not write to the table sends nothing, and says so.
func TestMayNotWrite(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, jobsDDL)
	db.exec(t, `insert into jobs (key, payload) values ('a', 1)`)
	role := "reader_" + strings.ReplaceAll(outrider.NewID(), "-", "")
	db.exec(t, `create role `+role+` login`)
	t.Cleanup(func() { db.exec(t, `drop owned by `+role+`; drop role `+role) })
	db.exec(t, `grant select on all tables in schema public to `+role)
	db.exec(t, `do $$ declare r text; begin for r in select tablename from pg_tables where tablename like 'outbox_row_%' loop
		execute format('grant insert, update, delete on %I to `+role+`', r); end loop; end $$`)
	as := &database{db.DB, db.dialect, strings.Replace(db.dsn, "//postgres@", "//"+role+"@", 1)}
	s := as.open(t, jobs(true))
	join := func() error {
		ses, err := s.Join(t.Context(), store.JoinParams{Relay: "r", Destinations: []store.Destination{{Name: "main"}}, TTL: time.Minute, Grace: time.Second})
		if err == nil {
			return ses.Leave(t.Context())
		}
		return err
	}
	if err := join(); err == nil || !strings.Contains(err.Error(), "the relay cannot write to table jobs") {
		t.Errorf("it joins with %v", err)
	}
	db.exec(t, `grant update (status, attempts, error, by, since) on jobs to `+role)
	if err := join(); err != nil {
		t.Errorf("with the right to write: %v", err)
	}
}

// Of what was there before its first relay came, nobody knows whether it was delivered: it is
// sent if that is wanted.
func TestFirstRelayOfALog(t *testing.T) {
	onEach(t, `create table log (id varchar(9) primary key, payload varchar(9))`, func(t *testing.T, db *database) {
		db.exec(t, `insert into log values ('a', 'old'), ('b', 'old')`)
		sk := memsink.New(memsink.Config{})
		now := func(c *relay.Config) { c.Destinations[0].FromNow = true }
		for _, id := range []string{"c", "d"} {
			stop := relays(t, db.open(t, rowstore.Table{Name: "log", Payload: "payload"}), sk, now)
			db.until(t, "the relay is there", `select count(*) > 0 from outbox_row_relays`)
			db.exec(t, `insert into log values ('`+id+`', 'new')`)
			db.until(t, "all are noted", `select count(*) = (select count(*) from log) from outbox_row_done`)
			stop()
		}
		if got := payloads(sk); got != "new new" {
			t.Errorf("%s were sent", got)
		}
	})
}

// Tables of one name in two schemas are two outboxes, however their relays spell them.
func TestTablesOfOneName(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, `create schema a; create schema b`)
	sk := memsink.New(memsink.Config{})
	for _, schema := range []string{"a", "b"} {
		db.exec(t, `create table `+schema+`.jobs (id bigint generated always as identity primary key, payload text, sent timestamptz)`)
		db.exec(t, `insert into `+schema+`.jobs (payload) select i from generate_series(1, 50) i`)
		in := *db
		in.dsn += "&search_path=" + schema + ",public"
		for _, name := range []string{"jobs", schema + ".jobs"} { // two relays, which share the lanes
			relays(t, in.open(t, rowstore.Table{Name: name, Payload: "payload", PublishedAt: "sent"}), sk)
		}
	}
	for _, schema := range []string{"a", "b"} {
		db.until(t, "all are sent", `select count(*) = 50 from `+schema+`.jobs where sent is not null`)
	}
	if n := sk.Len(); n != 100 {
		t.Errorf("%d were sent, want 100", n)
	}
	if got := db.text(t, `select string_agg(source, ' ' order by source) from outbox_row_sources where source not like 'first rows of %'`); got != "a.jobs b.jobs" {
		t.Errorf("the sources are %s", got)
	}
}
