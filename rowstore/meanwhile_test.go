package rowstore_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// What applications, operators and other publishers do to rows while a relay is at work.

const jobsDDL = `create table jobs (id bigint generated always as identity primary key, key text, payload text, status text not null default 'PENDING', attempts int, error text,
	by text, since timestamptz, version int, next timestamptz, later timestamptz, note text);
	create index on jobs (status, id)`

// jobs is a table whose rows are marked as in hand, or not.
func jobs(marks bool) rowstore.Table {
	t := rowstore.Table{Name: "jobs", AggregateID: "key", Payload: "payload", Status: &rowstore.Status{Failed: "FAILED"}, Attempts: "attempts", Error: "error"}
	if marks {
		t.Status.Publishing, t.ClaimedBy, t.ClaimedAt = "PUBLISHING", "by", "since"
	}
	return t
}

// withJobs makes the table, and runs a test with and without marks.
func withJobs(t *testing.T, f func(t *testing.T, db *database, table rowstore.Table)) {
	t.Helper()
	for _, marks := range []bool{false, true} {
		t.Run(fmt.Sprint("marks=", marks), func(t *testing.T) {
			t.Parallel()
			db := onPostgres(t)
			db.exec(t, jobsDDL)
			f(t, db, jobs(marks))
		})
	}
}

func payloads(sk *memsink.Sink) string {
	var out []string
	for _, m := range sk.Messages() {
		out = append(out, string(m.Payload))
	}
	return strings.Join(out, " ")
}

// Rows that were written without a version are sent, once.
func TestVersionNull(t *testing.T) {
	withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
		db.exec(t, `insert into jobs (key, payload) values ('a', 1)`)
		table.Version = "version"
		sk := memsink.New(memsink.Config{})
		relays(t, db.open(t, table), sk)
		db.until(t, "it is published", `select status = 'PUBLISHED' and version > 0 from jobs`)
		if got := payloads(sk); got != "1" {
			t.Errorf("sent %s", got)
		}
	})
}

// An application that writes to a row in hand, and raises its version, does not keep it there.
func TestVersionRaisedMeanwhile(t *testing.T) {
	withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
		db.exec(t, `insert into jobs (key, payload, version) values ('a', 1, 0)`)
		table.Version = "version"
		var tries atomic.Int64
		sk := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
			if tries.Add(1) > 1 {
				return memsink.Deliver
			}
			db.exec(t, `update jobs set note = 'seen', version = version + 1`)
			return sink.Result{Status: sink.Retry, Class: sink.ClassRefused}
		}})
		relays(t, db.open(t, table), sk)
		db.until(t, "it is published", `select status = 'PUBLISHED' and note = 'seen' from jobs`)
	})
}

// Nor does it keep one there that is given up.
func TestVersionRaisedWhileRefused(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, jobsDDL)
	db.exec(t, `insert into jobs (key, payload, version) values ('a', 1, 0)`)
	table := jobs(true)
	table.Version = "version"
	relays(t, db.open(t, table), memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		db.exec(t, `update jobs set note = 'seen', version = version + 1`)
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid}
	}}))
	db.until(t, "it is given up", `select status = 'FAILED' and note = 'seen' from jobs`)
}

// A write beside the sending does not have an event sent again that got through.
func TestVersionRaisedWhileDelivered(t *testing.T) {
	withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
		table.Version = "version"
		for _, table.Delivered = range []string{"mark", "delete"} {
			deliverMeanwhile(t, db, table)
		}
	})
}

func deliverMeanwhile(t *testing.T, db *database, table rowstore.Table) {
	t.Helper()
	db.exec(t, `delete from jobs`)
	db.exec(t, `insert into jobs (key, payload, version) values ('a', 1, 0), ('a', 2, 0)`)
	sk := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		db.exec(t, `update jobs set note = 'seen', version = version + 1`)
		return memsink.Deliver
	}})
	stop := relays(t, db.open(t, table), sk)
	db.until(t, "both are published", `select count(*) = 0 from jobs where status <> 'PUBLISHED' or note <> 'seen' or version < 3`)
	stop()
	if got := payloads(sk); got != "1 2" {
		t.Errorf("sent %s", got)
	}
}

// An operator gives a retry that waits another time in the table, and it holds.
func TestNextTryByHand(t *testing.T) {
	withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
		db.exec(t, `insert into jobs (key, payload) values ('a', 1), ('b', 2), ('c', 3)`)
		table.NextAttempt = "next"
		var good atomic.Bool
		relays(t, db.open(t, table), memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
			if good.Load() {
				return memsink.Deliver
			}
			return sink.Result{Status: sink.Retry, Class: sink.ClassRefused}
		}}), func(c *relay.Config) {
			c.Destinations[0].Retry = relay.Retry{Immediate: -1, Base: time.Hour}
		})
		db.until(t, "they wait for an hour", `select count(*) = 3 from jobs where next > now() + interval '50 minutes'`)
		good.Store(true)
		db.exec(t, `update jobs set next = null where payload = '1'`)
		db.exec(t, `update jobs set next = now() - interval '1 minute' where payload = '2'`)
		db.until(t, "those go", `select count(*) = 2 from jobs where status = 'PUBLISHED'`)
		db.until(t, "the other waits", `select status = 'PENDING' from jobs where payload = '3'`)
	})
}

// While an application holds a row, those behind it in its key wait for it.
func TestLockedRowKeepsItsPlace(t *testing.T) {
	for name, make := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := make(t)
			db.exec(t, `create table jobs (id int primary key, ref varchar(20), payload text, status varchar(20) not null default 'PENDING', note varchar(20))`)
			db.exec(t, `insert into jobs (id, ref, payload) values (1, 'a', '1'), (2, 'a', '2'), (3, 'a', '3'), (4, 'b', '4')`)
			tx, err := db.BeginTx(t.Context(), nil)
			if err == nil {
				_, err = tx.ExecContext(t.Context(), `update jobs set note = 'seen' where id = 1`)
			}
			if err != nil {
				t.Fatal(err)
			}
			sk := memsink.New(memsink.Config{})
			relays(t, db.open(t, rowstore.Table{Name: "jobs", AggregateID: "ref", Payload: "payload", Status: &rowstore.Status{Publishing: "PUBLISHING"}}), sk)
			db.until(t, "the other key goes on", `select status = 'PUBLISHED' from jobs where id = 4`)
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			db.until(t, "all are published", `select count(*) = 4 from jobs where status = 'PUBLISHED'`)
			if got := payloads(sk); got != "4 1 2 3" {
				t.Errorf("sent %s", got)
			}
		})
	}
}

// What an operator skips is not sent, whatever becomes of delivered rows.
func TestSkipWaiting(t *testing.T) {
	for _, delivered := range []string{"mark", "delete"} {
		t.Run(delivered, func(t *testing.T) {
			withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
				db.exec(t, `insert into jobs (key, payload, next) values ('a', 1, now() + interval '1 hour'), ('a', 2, null)`)
				table.Delivered, table.NextAttempt = delivered, "next"
				sk := memsink.New(memsink.Config{})
				s := db.open(t, table)
				relays(t, s, sk)
				db.until(t, "the first waits", `select count(*) = 1 from outbox_row_exceptions where state = 'WAITING'`)
				if n, err := s.(store.Operator).Skip(t.Context(), store.Target{ID: "1"}); n != 1 || err != nil {
					t.Fatalf("%d were skipped, %v", n, err)
				}
				db.until(t, "both are done", `select count(*) = 0 from jobs where status <> 'PUBLISHED'`)
				if got := payloads(sk); got != "2" {
					t.Errorf("sent %s", got)
				}
			})
		})
	}
}

// Teams revive what has failed by an UPDATE, as they always have.
func TestFailedRevivedByHand(t *testing.T) {
	withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
		db.exec(t, `insert into jobs (key, payload) values ('a', 1), ('a', 2), ('b', 3), ('b', 4)`)
		var good atomic.Bool
		sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
			if p := string(m.Payload); (p == "1" || p == "3") && !good.Load() {
				return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid}
			}
			return memsink.Deliver
		}})
		relays(t, db.open(t, table), sk)
		db.until(t, "two have failed", `select count(*) = 2 from jobs where status = 'FAILED'`)
		good.Store(true)
		db.exec(t, `update jobs set status = case id when 1 then 'PENDING' else 'CANCELLED' end where status = 'FAILED'`)
		db.until(t, "their keys go on", `select count(*) = 3 from jobs where status = 'PUBLISHED'`)
	})
}

// Teams write never as a time that is far away: it keeps nobody from the rest, nor busy.
func TestNever(t *testing.T) {
	for _, never := range []string{"infinity", "9999-12-31"} {
		t.Run(never, func(t *testing.T) {
			t.Parallel()
			db := onPostgres(t)
			db.exec(t, jobsDDL)
			db.exec(t, `insert into jobs (key, payload, next, later) values ('a', 1, '`+never+`', null), ('b', 2, null, '`+never+`'), ('c', 3, null, null)`)
			table := jobs(false)
			table.NextAttempt, table.AvailableAt = "next", "later"
			var claims atomic.Int64
			sk := memsink.New(memsink.Config{})
			relays(t, db.open(t, table), sk, func(c *relay.Config) { c.Hooks.Claim = func(string, int, time.Duration) { claims.Add(1) } })
			db.until(t, "the third is published", `select status = 'PUBLISHED' from jobs where id = 3`)
			time.Sleep(time.Second)
			if got := payloads(sk); got != "3" || claims.Load() > 100 {
				t.Errorf("sent %s, with %d claims", got, claims.Load())
			}
		})
	}
}

// A row that takes long is not taken for one of a publisher that has died, even if nothing
// in the table says whose it is. One that nobody knows of is.
func TestSlowIsNotStuck(t *testing.T) {
	testkit.Timed(t, "a send that exceeds StuckAfter")
	db := onPostgres(t)
	db.exec(t, jobsDDL)
	db.exec(t, `insert into jobs (key, payload, status, since) values ('a', 1, 'PENDING', null), ('b', 2, 'PUBLISHING', now() - interval '1 hour')`)
	table := jobs(true)
	table.ClaimedBy, table.StuckAfter = "", time.Second
	sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if string(m.Payload) == "1" {
			time.Sleep(2500 * time.Millisecond)
		}
		return memsink.Deliver
	}})
	relays(t, db.open(t, table), sk)
	db.until(t, "both are published", `select count(*) = 2 from jobs where status = 'PUBLISHED'`)
	if n := sk.Len(); n != 2 {
		t.Errorf("%d were sent", n)
	}
}

// Mappings that would lose events, or send them for ever, are refused by name.
func TestRefused(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, `create table parts (tenant int, id int, key text, sent timestamptz, status text generated always as (case when sent is null then 'PENDING' else 'PUBLISHED' end) stored,
		primary key (tenant, id), unique (id))`)
	my := onMariaDB(t)
	my.exec(t, `create table parts (id char(36) primary key, made timestamp not null default current_timestamp on update current_timestamp, sent datetime)`)
	for _, c := range []struct {
		db    *database
		table rowstore.Table
		want  string
	}{
		{db, rowstore.Table{ID: "tenant", PublishedAt: "sent"}, "id: column tenant has no unique constraint"},
		{db, rowstore.Table{Status: &rowstore.Status{}}, "status.column: column status is generated"},
		{my, rowstore.Table{Order: []string{"made"}, PublishedAt: "sent"}, "order: column made changes on every update"},
		{db, rowstore.Table{PublishedAt: "sent"}, ""},
	} {
		c.table.Name = "parts"
		s, err := c.db.openTable(c.table)
		if err == nil {
			_ = s.Close()
		}
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}

// A truth is a bit there to some libraries.
func TestBit(t *testing.T) {
	for name, make := range map[string]func(testing.TB) *database{"MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := make(t)
			db.exec(t, `create table jobs (id bigint auto_increment primary key, payload text, published bit(1) not null default 0)`)
			db.exec(t, `insert into jobs (payload) values ('1'), ('2')`)
			sk := memsink.New(memsink.Config{})
			relays(t, db.open(t, rowstore.Table{Name: "jobs", Payload: "payload", Status: &rowstore.Status{Column: "published", Pending: "false", Published: "true"}}), sk)
			db.until(t, "both are published", `select count(*) = 2 from jobs where published = 1`)
			if n := sk.Len(); n != 2 {
				t.Errorf("%d were sent", n)
			}
		})
	}
}

// What the old publisher has given up can be retried, too.
func TestRetryOfWhatFailedBefore(t *testing.T) {
	withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
		db.exec(t, `insert into jobs (key, payload, status, attempts) values ('a', 1, 'FAILED', 9), ('a', 2, 'FAILED', 9)`)
		s := db.open(t, table)
		if n, err := s.(store.Operator).Retry(t.Context(), store.Target{ID: "1"}); n != 1 || err != nil {
			t.Fatalf("%d are retried, %v", n, err)
		}
		relays(t, s, memsink.New(memsink.Config{}))
		db.until(t, "it is published", `select status = 'PUBLISHED' and attempts = 0 from jobs where id = 1`)
		if got := db.text(t, `select status from jobs where id = 2`); got != "FAILED" {
			t.Errorf("the other one is %s", got)
		}
	})
}

// An index that MySQL is told to leave alone is not asked for.
func TestInvisibleIndex(t *testing.T) {
	db := onMySQL(t)
	db.exec(t, `create table jobs (id bigint auto_increment primary key, payload text, status varchar(20) default 'PENDING', key pending (status, id) invisible)`)
	db.exec(t, `insert into jobs (payload) values ('1')`)
	relays(t, db.open(t, rowstore.Table{Name: "jobs", Payload: "payload", Status: &rowstore.Status{}}), memsink.New(memsink.Config{}))
	db.until(t, "it is published", `select status = 'PUBLISHED' from jobs`)
}

// A column that only those see who name it can be part of a mapping, too.
func TestInvisibleColumns(t *testing.T) {
	for name, make := range map[string]func(testing.TB) *database{"MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := make(t)
			db.exec(t, `create table jobs (id bigint auto_increment primary key, payload text, status varchar(20) default 'PENDING', kind varchar(9) default 'it' invisible)`)
			db.exec(t, `insert into jobs (payload) values ('1')`)
			sk := memsink.New(memsink.Config{})
			relays(t, db.open(t, rowstore.Table{Name: "jobs", Payload: "payload", Key: "kind", Status: &rowstore.Status{}}), sk)
			db.until(t, "it is published", `select status = 'PUBLISHED' from jobs`)
			if m := sk.Messages(); len(m) != 1 || m[0].Key != "it" {
				t.Errorf("%v were sent", m)
			}
		})
	}
}

// An id is of any type that people take for one, and its rows are found by its index.
func TestIDsOfEachType(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, `create type "Kind" as enum ('a', 'b')`)
	for _, c := range [][3]string{
		{"smallint", "1", "2"}, {"int", "1", "2"}, {"bigint", "1", "2"}, {"char(4)", "a", "b"}, {"varchar(4)", "a", "b"}, {"text", "a", "b"},
		{`"Kind"`, "a", "b"}, {"uuid", "00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002"}, {"bytea", `\x01`, `\x02`},
	} {
		t.Run(c[0], func(t *testing.T) {
			db.exec(t, `drop table if exists jobs`)
			db.exec(t, `create table jobs (id `+c[0]+` primary key, payload text, sent timestamptz)`)
			db.exec(t, `insert into jobs values ('`+c[1]+`', '1'), ('`+c[2]+`', '2')`)
			db.exec(t, `delete from outbox_row_sources`)
			sk := memsink.New(memsink.Config{})
			relays(t, db.open(t, rowstore.Table{Name: "jobs", Payload: "payload", PublishedAt: "sent", Unordered: true}), sk)
			db.until(t, "both are published", `select count(*) = 2 from jobs where sent is not null`)
			if n := sk.Len(); n != 2 {
				t.Errorf("%d were sent", n)
			}
		})
	}
}
