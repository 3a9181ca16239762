package adopt

import (
	"database/sql"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/rowstore"
)

// What a danger sign is seen by, and what is none. The table is t.
func TestSigns(t *testing.T) {
	const (
		uuids   = `create table t (id varchar(36) primary key, aggregate_id varchar(9), payload varchar(99), status varchar(20), created_at timestamp); `
		held    = `create table t (id int primary key, payload varchar(99), status varchar(20), locked_at timestamp null, created_at timestamp null); `
		counted = `create table t (id int auto_increment primary key, payload varchar(99), status varchar(20)); `
		claims  = `create table t (id int primary key, payload varchar(99), status varchar(20), created_at timestamp); `
	)
	for _, x := range []struct {
		name, kind, sql string
		sign, seen, fix string // seen "": there is no such sign
	}{
		{"an index on the order alone", "postgres", uuids + `create index i on t (created_at)`, "no-index", "i (created_at)", "concurrently"},
		{"one of the rows to be sent", "postgres", uuids + `create index i on t (created_at) where status = 'PENDING'`, "no-index", "", ""},
		{"one of those that were not", "postgres", uuids + `create index i on t (created_at) where status <> 'PUBLISHED'`, "no-index", "", ""},
		{"one of failed rows", "postgres", uuids + `create index i on t (created_at) where status = 'FAILED'`, "no-index", "where ((status)", ""},
		{"one of another condition", "sqlite", uuids + `create index i on t (status) where created_at is null`, "no-index", "where created_at", ""},
		{"one of truths", "sqlite", `create table t (id integer primary key, payload text, sent boolean); create index i on t (id) where not sent`, "no-index", "", ""},
		{"one of what was sent", "sqlite", `create table t (id integer primary key, payload text, sent_at text); create index i on t (sent_at) where sent_at is not null`, "no-index", "sent_at is not null", ""},
		{"a state that is NULL", "sqlite", claims + `insert into t values (1, '', 'PENDING', null), (2, '', null, null)`, "unknown-state", "1 NULL", ""},
		{"a truth as a number", "mysql", `create table t (id int primary key, payload text, sent boolean, sent_at timestamp null); insert into t values (1, '', false, null), (2, '', true, null)`, "unknown-state", "", ""},
		{"stuck since nobody knows when", "postgres", held + `insert into t values (1, '', 'PUBLISHING', null, now() - interval '11 minutes'), (2, '', 'PUBLISHING', null, now()), (3, '', 'PUBLISHING', now(), now() - interval '11 minutes'), (4, '', 'PENDING', null, now() - interval '11 minutes')`,
			"stuck", "1 row in status PUBLISHING with no locked_at", `where "status" = 'PUBLISHING' and "locked_at" is null`},
		{"stuck since nobody knows when", "mysql", held + `insert into t values (1, '', 'PUBLISHING', null, now() - interval 11 minute), (2, '', 'PUBLISHING', null, now()), (3, '', 'PUBLISHING', now(), now() - interval 11 minute), (4, '', 'PENDING', null, now() - interval 11 minute)`,
			"stuck", "1 row in status PUBLISHING with no locked_at", "where `status` = 'PUBLISHING' and `locked_at` is null"},
		{"stuck since nobody knows when", "sqlite", held + `insert into t values (1, '', 'PUBLISHING', null, datetime('now', '-11 minutes')), (2, '', 'PUBLISHING', null, datetime('now')), (3, '', 'PUBLISHING', datetime('now'), datetime('now', '-11 minutes')), (4, '', 'PENDING', null, datetime('now', '-11 minutes'))`,
			"stuck", "1 row in status PUBLISHING with no locked_at", `where "status" = 'PUBLISHING' and "locked_at" is null`},
		{"a trigger that speaks of deleting", "postgres", claims + `create table log (what text); create function f() returns trigger language plpgsql as $$ begin insert into log values ('DELETE from ' || tg_table_name || ', not t'); return old; end $$; ` +
			`create trigger audit after delete on t for each row execute function f()`, "deletes", "", ""},
		{"one that deletes", "sqlite", claims + `create trigger tidy after insert on t begin delete from t where status = 'PUBLISHED'; end`, "deletes", "delete from t", ""},
		{"one that deletes all that is old", "sqlite", claims + `create trigger tidy after insert on t begin delete from t where created_at < '2020-01-01'; end`, "deletes", "created_at <", "delivered rows"},
		{"one that keeps what has failed", "sqlite", `create table t (id integer primary key, payload text, status text check (status in ('PENDING', 'PUBLISHED', 'FAILED'))); create trigger tidy after insert on t begin delete from t where status not in ('PENDING', 'FAILED'); end`,
			"failed-deleted", "", ""},
		{"cleaned up by a trigger", "sqlite", claims + `insert into t values (1, '', 'PUBLISHED', '2020-01-01'); create trigger tidy after insert on t begin delete from t where status = 'PUBLISHED'; end`, "no-retention", "", ""},
		{"no index on a partitioned table", "postgres", `create table t (id bigint, payload text, status text, created_at timestamptz, primary key (id, created_at)) partition by range (created_at)`, "no-index", "t_pkey", `create index "t_pending"`},
		{"nor on a view", "postgres", `create table r (id bigint primary key, payload text, status text); create view t as select * from r`, "no-index", "", ""},
		{"insert-only", "mysql", `create table t (id int primary key, payload text)`, "no-state", "payload", "capture: trigger"},
		{"a view", "postgres", `create table r (id bigint primary key, payload text, status text); create view t as select * from r`, "view", "t is a view", ""},
		{"ties of a transaction", "postgres", `create table t (id uuid primary key, aggregate_id text, payload text, created_at timestamptz default now())`, "ties", "now() by default, which is the same for all rows of a transaction", ""},
		{"none by the clock", "postgres", `create table t (id uuid primary key, aggregate_id text, payload text, created_at timestamptz default clock_timestamp())`, "ties", "", ""},
		{"ties of a statement", "mysql", `create table t (id char(36) primary key, aggregate_id varchar(9), payload text, created_at timestamp(6) not null default current_timestamp(6))`, "ties", "for all rows of a statement", ""},
		{"ids that come again", "sqlite", `create table t (id integer primary key, payload text, sent_at text)`, "ids-again", "without autoincrement", "event_id"},
		{"ids that are counted up", "sqlite", `create table t (id integer primary key autoincrement, payload text, sent_at text)`, "ids-again", "", ""},
		{"ids of the events' own", "sqlite", `create table t (id integer primary key, event_id text, payload text, sent_at text)`, "ids-again", "", ""},
		{"ids that others give", "sqlite", `create table t (id int primary key, payload text, sent_at text)`, "ids-again", "", ""},
		{"times without zone", "mysql", `create table t (id int primary key, payload text, sent_at datetime)`, "no-zone", "sent_at", "verify the zone setting"},
		{"nothing to send", "sqlite", `create table t (id integer primary key, thing_id integer, status varchar(9))`, "no-payload", "thing_id", "set payload"},
		{"something to send, of another name", "sqlite", `create table t (id integer primary key, thing_id integer, status varchar(9), envelope text)`, "no-payload", "", ""},
		{"gaps", "postgres", claims + `insert into t select i, '', 'PENDING', null from generate_series(1, 20) i; delete from t where id in (3, 4, 9)`, "gaps", "3 missing among the 17", ""},
		{"ids that a statement has reserved", "mysql", counted + `insert into t (payload) select '' from information_schema.columns limit 40; insert into t (payload) values (''); insert into t (payload) select '' from information_schema.columns limit 70; insert into t (payload) values ('')`, "gaps", "", ""},
		{"ids that a statement has reserved", "mariadb", counted + `insert into t (payload) select '' from information_schema.columns limit 40; insert into t (payload) values (''); insert into t (payload) select '' from information_schema.columns limit 70; insert into t (payload) values ('')`, "gaps", "", ""},
		{"more than it can have", "mysql", counted + `insert into t (payload) select '' from information_schema.columns limit 100; delete from t where id between 10 and 90`, "gaps", "81 missing among the 19", ""},
		{"steps of two", "mysql", claims + `insert into t values (1, '', 'PENDING', null), (3, '', 'PENDING', null), (5, '', 'PENDING', null)`, "gaps", "", ""},
		{"ids made of the time", "sqlite", claims + `insert into t values (7190000000000000001, '', 'PENDING', null), (7190000000000500002, '', 'PENDING', null), (7190000000000500003, '', 'PENDING', null)`, "gaps", "", ""},
		{"old, and not delivered", "sqlite", claims + `insert into t values (1, '', 'PENDING', '2020-01-01')`, "no-retention", "", ""},
		{"old and delivered", "sqlite", claims + `insert into t values (1, '', 'PUBLISHED', '2020-01-01')`, "no-retention", "days old", ""},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			db, dialect := open(t, x.kind)
			f := sign(t, db, dialect, x.sql, x.sign)
			if (f == nil) != (x.seen == "") || f != nil && (!strings.Contains(f.Evidence, x.seen) || !strings.Contains(f.Fix, x.fix)) {
				t.Errorf("%+v, want it seen by %q, and fixed by %q", f, x.seen, x.fix)
			}
		})
	}
}

func TestAdvisedIndexHasTheDueTime(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	execScript(t, db, `create table t (id integer primary key, kind text, payload text, status text, attempts int, run_at datetime, locked_at datetime);
		with recursive c(i) as (select 1 union all select i + 1 from c where i < 10001) insert into t (status) select 'PUBLISHED' from c`)
	jobs := rowstore.Table{Workers: true, NextAttempt: "run_at"}
	for _, x := range []struct {
		table       rowstore.Table
		index, want string
	}{
		{jobs, `(kind)`, `no-index: create index "t_pending" on "t" ("status", "run_at", "id")`},
		{jobs, `(status, id, run_at)`, `no-index: create index "t_due" on "t" ("status", "run_at", "id")`},
		{jobs, `(status, kind, run_at)`, ``},
		{jobs, `(run_at) where status = 'PENDING'`, `partial-index: create index "t_by_status" on "t" ("status", "run_at", "id")`},
		{rowstore.Table{Workers: true}, `(status, id)`, ``},
		{rowstore.Table{Workers: true, AvailableAt: "run_at"}, `(status, id)`, `no-index: create index "t_due" on "t" ("status", "locked_at", "run_at", "id")`},
		{rowstore.Table{AvailableAt: "run_at"}, `(status, id)`, `no-index: create index "t_due" on "t" ("status", "run_at", "id")`},
		{rowstore.Table{NextAttempt: "run_at"}, `(status, id)`, ``},
	} {
		execScript(t, db, `drop index if exists i; create index i on t `+x.index)
		m := x.table
		m.Name, m.ID, m.Payload, m.Attempts, m.ClaimedAt = "t", "id", "payload", "attempts", "locked_at"
		m.Status = &rowstore.Status{Column: "status", Pending: "PENDING", Publishing: "RUNNING", Published: "PUBLISHED", Failed: "FAILED"}
		r, err := Judge(t.Context(), db, dialect, m)
		if err != nil {
			t.Fatal(err)
		}
		var got string
		for _, f := range r.Finding {
			if strings.HasSuffix(f.Name, "-index") {
				got += f.Name + ": " + f.Fix
			}
		}
		if got != x.want {
			t.Errorf("index on %s: got %q, want %q", x.index, got, x.want)
		}
	}
}

// A lock column excludes rows only if the user says so. Old locks are then reported.
func TestOldLock(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	execScript(t, db, `create table t (id integer primary key, payload text, sent_at text, locked_at datetime);
		insert into t values (1, '', null, datetime('now', '-1 day')), (2, '', '2020-01-01', '2020-01-01')`)
	r, err := Look(t.Context(), db, dialect, "t")
	if err != nil || len(r.Table.Except) > 0 || !r.asks("where") {
		t.Fatalf("want a question for where, and no except: %+v, %v", r, err)
	}
	checkChoices(t, db, dialect, *r, nil)
	r.Table.Except = []string{"locked_at"}
	if r, err = Judge(t.Context(), db, dialect, r.Table); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(r.Finding, func(f Finding) bool {
		return f.Name == "stuck" && strings.Contains(f.Evidence, "in 1 row") && strings.Contains(f.Fix, "set locked_at to NULL")
	}) {
		t.Errorf("no stuck row in %+v", r.Finding)
	}
}

// sign runs some statements, looks at t, and gives the finding of a name, if there is one.
func sign(t *testing.T, db *sql.DB, dialect outrider.Dialect, statements, name string) *Finding {
	t.Helper()
	list := []string{statements}
	if dialect == outrider.MySQL { // it takes one at a time
		list = strings.Split(statements, "; ")
	}
	for _, q := range list {
		if _, err := db.ExecContext(t.Context(), q); err != nil {
			t.Fatalf("%s: %v", q, err)
		}
	}
	r, err := Look(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	for i := range r.Finding {
		if r.Finding[i].Name == name {
			return &r.Finding[i]
		}
	}
	return nil
}

// Times without zone are in that of the database, unless the newest one says otherwise.
func TestZones(t *testing.T) {
	const table = ` (id int primary key, payload varchar(9), status varchar(10), locked_by varchar(9), locked_at `
	for _, x := range []struct{ name, kind, at, want, why string }{
		{"nobody knows", "postgres", "null", "America/New_York", "no row confirms"},
		{"the database's", "postgres", "now()", "America/New_York", "the newest locked_at matches it"},
		{"of yesterday", "postgres", "now() - interval '1 day'", "America/New_York", "no row is recent enough"},
		{"the application's is UTC", "postgres", "now() at time zone 'UTC'", "UTC", "the newest locked_at matches the current time in UTC"},
		{"the application's is another", "postgres", "now() at time zone 'Asia/Kolkata'", "+05:30", "would be in the future in America/New_York"},
		{"a time that is in no zone", "postgres", "now() + interval '3 days'", "America/New_York", "no row confirms"},
		{"the application's is to the west", "mysql", "utc_timestamp() - interval 9 hour", "UTC", "no row is recent enough"},
		{"the application's is to the east", "mysql", "utc_timestamp() + interval 9 hour", "+09:00", "would be in the future in UTC"},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			db, dialect := open(t, x.kind)
			naive := "datetime"
			if x.kind == "postgres" {
				var err error
				if db, err = sql.Open("pgx", testdb.Postgres(t)); err != nil {
					t.Fatal(err)
				}
				defer db.Close()
				db.SetMaxIdleConns(0) // those after the first are in the zone
				if _, err := db.ExecContext(t.Context(), `do $$ begin execute format('alter database %I set timezone = %L', current_database(), 'America/New_York'); end $$`); err != nil {
					t.Fatal(err)
				}
				naive = "timestamp"
			}
			f := sign(t, db, dialect, `create table t`+table+naive+`); insert into t values (1, '', 'PUBLISHING', 'me', `+x.at+`)`, "no-zone")
			r, err := Look(t.Context(), db, dialect, "t")
			if err != nil || r.Table.Zone != x.want || f == nil || !strings.Contains(f.Evidence, x.why) {
				t.Errorf("zone %s, %+v, %v; want %s, as %s", r.Table.Zone, f, err, x.want, x.why)
			}
		})
	}
}

// However large a table is, a part of it is read.
func TestBounded(t *testing.T) {
	db, err := sql.Open("pgx", testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const count = 100_000
	f := sign(t, db, outrider.Postgres, `create table t (id bigint primary key, aggregate_id text, event_type text, payload text, status text, locked_by text, locked_at timestamptz, created_at timestamptz); insert into t
		select i, i % 100, 'T', '{}', case i when 100000 then 'BROKEN' else 'PUBLISHED' end, null, null, now() - interval '1 day' from generate_series(1, 100000) i; analyze t; select pg_stat_reset()`, "unknown-state")
	if f == nil || f.Evidence != "1 BROKEN (in a sample of 10000 rows)" {
		t.Errorf("%+v", f)
	}
	db.SetMaxIdleConns(0) // a session tells what it has read when it ends
	var read int
	testkit.Until(t, "the statistics of the table", func() bool {
		if err := db.QueryRowContext(t.Context(), `select coalesce(seq_tup_read, 0) + coalesce(idx_tup_fetch, 0) from pg_stat_user_tables where relname = 't'`).Scan(&read); err != nil {
			t.Fatal(err)
		}
		return read > 0
	})
	if read >= count {
		t.Fatalf("%d rows were read", read)
	}
}

// What works on a table is seen from another schema, too.
func TestOtherSchema(t *testing.T) {
	db, dialect := open(t, "mysql")
	away, _ := open(t, "mysql")
	var schema string
	if err := away.QueryRowContext(t.Context(), `select database()`).Scan(&schema); err != nil {
		t.Fatal(err)
	}
	for _, q := range []string{
		`create table t (id int primary key, payload text, status enum('PENDING', 'PUBLISHED', 'FAILED'))`,
		`create table notes (id int primary key, event int, foreign key (event) references t (id))`,
		`create event tidy on schedule every 1 day starts current_timestamp + interval 1 day do delete from t where status in ('PUBLISHED', 'FAILED')`,
	} {
		if _, err := away.ExecContext(t.Context(), q); err != nil {
			t.Fatal(err)
		}
	}
	r, err := Look(t.Context(), db, dialect, schema+".t")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"failed-deleted", "foreign-key"} {
		if !slices.ContainsFunc(r.Finding, func(f Finding) bool { return f.Name == name }) {
			t.Errorf("no %s in %+v", name, r.Finding)
		}
	}
}

// What tells that an event was delivered has many names; what tells of the application's own
// things is left alone.
func TestDeliveredNames(t *testing.T) {
	db, dialect := open(t, "mariadb")
	for _, x := range []struct{ kind, names string }{
		{"bool", "done dispatched delivered handled completed exported is_sent sent_to_kafka message_published"},
		{"timestamp null", "sent_on date_sent relayed_at forwarded_at handled_at done_at sent outbox_processed_at"},
		{"varchar(20)", "phase processing_status outbox_status publish_status send_status delivery_state"},
		{"int", "payment_status order_completed_at not_sent unsent times_sent attempts_done"},
	} {
		for name := range strings.FieldsSeq(x.names) {
			if _, err := db.ExecContext(t.Context(), `create or replace table t (id int auto_increment primary key, payload text, `+name+` `+x.kind+`)`); err != nil {
				t.Fatal(err)
			}
			r, err := Look(t.Context(), db, dialect, "t")
			if err != nil {
				t.Fatal(err)
			}
			got := r.Table.PublishedAt
			if r.Table.Status != nil {
				got = r.Table.Status.Column
			}
			if (got == name) != (x.kind != "int") {
				t.Errorf("%s %s: it is %q that tells of delivery", name, x.kind, got)
			}
		}
	}
}

// Rows of which nobody knows whether they were delivered are reported.
func TestHistory(t *testing.T) {
	db, dialect := open(t, "sqlite")
	f := sign(t, db, dialect, `create table t (id integer primary key, payload text, gone text, shipment_ref text, invoice_no text); insert into t (payload) values (''), ('')`, "history")
	if f == nil || f.Evidence != "the table has 2 rows" {
		t.Errorf("%+v", f)
	}
	if f := sign(t, db, dialect, `delete from t`, "history"); f != nil {
		t.Errorf("of an empty table: %+v", f)
	}
	if f := sign(t, db, dialect, `insert into t (payload) values (''); alter table t add sent_on timestamp`, "history"); f != nil {
		t.Errorf("of one that tells: %+v", f)
	}
}
