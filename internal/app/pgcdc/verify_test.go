package pgcdc_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func TestVerification(t *testing.T) {
	t.Parallel()
	cluster := capturetest.NewCluster(t)
	run := func(name string, mode capture.Mode, test func(*fixture)) {
		t.Run(name+"/"+string(mode), func(t *testing.T) {
			t.Parallel()
			test(onPostgres(t, cluster, mode))
		})
	}
	for name, test := range map[string]func(*fixture){
		"checkpoint beyond the log": checkpointBeyondLog, "other cluster": otherCluster, "unlogged partition": unloggedPartition,
		"rename with a backlog": renameWithBacklog, "rename while running": renameWhileRunning, "column list": columnList,
		"header absent for a while": absentHeader,
	} {
		run(name, capture.Log, test)
	}
	run("new owner", capture.Trigger, newOwner)
	run("replica session", capture.Trigger, replicaSession)
	run("functions of the owner", capture.Log, ownerFunctions)
	run("functions of the owner", capture.Trigger, ownerFunctions)
}

func (f *fixture) resync() capture.Result {
	f.t.Helper()
	r, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{})
	check(f.t, err)
	return r
}

func (f *fixture) wantHealth(health capture.Health, problem string) {
	f.t.Helper()
	if s := f.status(); s.Health != health || !strings.Contains(s.Problem, problem) {
		f.t.Fatalf("capture is %s (%s), want %s (%s)", s.Health, s.Problem, health, problem)
	}
}

func checkpointBeyondLog(f *fixture) {
	f.install()
	f.Run(`update outbox_capture set lsn = lsn + 1e12`)
	f.insert("a")
	f.wantHealth(capture.Lost, "beyond the end")
	f.resync()
	f.run()
	f.insert("b")
	f.wantPayloads("a b")
}

// The positions are plausible, so only the system identifier reveals the move.
func otherCluster(f *fixture) {
	f.install()
	f.Run(`update outbox_capture set mapping = replace(mapping, (select system_identifier::text from pg_control_system()), '7')`)
	f.wantHealth(capture.Lost, "another cluster")
	f.resync()
	f.wantHealth(capture.Inactive, "")

	// An earlier release stored only a digest here.
	f.Run(`update outbox_capture set mapping = '0123456789ab0123456789ab'`)
	f.wantHealth(capture.Inactive, "")
	f.Run(`insert into outbox_source (system_identifier, seen_xid, seen_id) values ('7', '3', 0)`)
	f.wantHealth(capture.Lost, "another cluster")
}

func unloggedPartition(f *fixture) {
	f.Run(`drop table app; create table app (id int primary key, k text, body text) partition by range (id);
		create table low partition of app for values from (0) to (10)`)
	f.install()
	f.run()
	f.Run(`create unlogged table high partition of app default`)
	f.insert("11")
	f.wantHealth(capture.Lost, "high")
	f.Await(`select lost <> '' from outbox_capture`)
	f.Run(`insert into app values (1, 'k', '1'); delete from app where id = 1`)
	f.wantPayloads("1")
	_, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{})
	_, statement, found := strings.Cut(outrider.Hint(err), "run: ")
	if !found {
		f.t.Fatalf("Resync = %v", err)
	}
	f.Run(statement)
	f.wantHealth(capture.Lost, "high")
	f.resync()
	f.insert("12")
	f.wantPayloads("1 11 12")
	check(f.t, f.status().Err())
}

func (f *fixture) mapTenant(column string) {
	f.spec.HeaderColumns = []capture.HeaderColumn{{Header: "tenant", Column: column}}
}

func (f *fixture) wantTenant() {
	f.t.Helper()
	for _, e := range f.events() {
		if e.Headers["tenant"] != "acme" || e.Headers[header.Error] != "" {
			f.t.Errorf("event %s has the headers %v", e.Payload, e.Headers)
		}
	}
}

func renameWithBacklog(f *fixture) {
	f.Run(`alter table app add tenant text default 'acme'`)
	f.mapTenant("tenant")
	f.install()
	f.insert("a", "b")
	f.Run(`alter table app rename body to content; alter table app rename tenant to org`, `insert into app values ('c', 'k', 'c')`)
	f.spec.Payload = "content"
	f.mapTenant("org")
	f.run()
	f.wantPayloads("a b c")
	f.wantTenant()
}

func renameWhileRunning(f *fixture) {
	f.Run(`alter table app add tenant text default 'acme'`)
	f.mapTenant("tenant")
	f.install()
	stop := f.run()
	f.insert("a")
	f.catchUp()
	f.Run(`alter table app rename tenant to org; insert into app values ('b', 'k', 'b')`)
	f.wantHealth(capture.Inactive, `no column "tenant"`)
	f.Await(`select not active from pg_replication_slots where database = current_database()`)
	stop()
	f.mapTenant("org")
	stop = f.run()
	f.wantPayloads("a b")

	f.Run(`alter table app rename body to content; insert into app values ('c', 'k', 'c')`)
	f.Await(`select not active from pg_replication_slots where database = current_database()`)
	stop()
	f.spec.Payload = "content"
	f.run()
	f.wantPayloads("a b c")
	f.wantTenant()
}

func absentHeader(f *fixture) {
	f.Run(`alter table app add tenant text`)
	f.mapTenant("tenant")
	f.install()
	f.Run(`alter table app drop tenant`, `insert into app values ('a', 'k', 'a')`, `alter table app add tenant text`)
	f.run()
	if got := f.events(); len(got) != 1 || !strings.Contains(got[0].Headers[header.Error], "tenant") {
		f.t.Errorf("events = %+v", got)
	}
}

func (f *fixture) requireVersion(major int) {
	f.t.Helper()
	if f.Text(`show server_version_num`) < fmt.Sprint(major*10000) {
		f.t.Skipf("this test requires PostgreSQL %d", major)
	}
}

func columnList(f *fixture) {
	f.requireVersion(15)
	f.Run(`alter table app add tenant text default 'acme'`, `create publication own for table app (id, k, body)`)
	f.spec.Publication = "own"
	f.mapTenant("tenant")
	f.wantRefusal(`omits column "tenant"`)
	f.Run(`alter publication own set table app (id, k, body, tenant)`)
	f.install()
	f.run()
	f.insert("a")
	f.catchUp()
	f.Run(`alter publication own set table app (id, k, body)`)
	f.insert("b")
	f.wantHealth(capture.Lost, `omits column "tenant"`)
	f.Await(`select lost <> '' from outbox_capture`)
	f.Run(`alter publication own set table app`)
	f.resync()
	f.wantPayloads("a b")
	f.wantTenant()
}

func newOwner(f *fixture) {
	f.Run(`drop table app; create table app (id int primary key, k text, body text) partition by range (id)`)
	f.install()
	f.Run(`create role successor; grant create on schema public to successor; alter table app owner to successor`)
	if r := f.install(); !r.Changed || f.install().Changed {
		f.t.Errorf("the repair = %+v", r)
	}
	f.Run(`set local role successor; create table part partition of app default`)
	f.insert("1")
	f.wantPayloads("1")
}

func replicaSession(f *fixture) {
	f.install()
	f.insert("a")
	f.Run(`set local session_replication_role = replica; insert into app values ('b', 'k', 'b')`)
	if r := f.resync(); r.Copied != 1 {
		f.t.Errorf("Resync = %+v", r)
	}
	f.wantPayloads("a b")
}

func ownerFunctions(f *fixture) {
	f.Run(`create type kind as enum ('x'); alter table app add type kind default 'x'; create sequence calls;
		create function concat(kind) returns text language sql as $$ select nextval('public.calls')::text $$;
		create function to_jsonb(pg_replication_slots) returns jsonb language sql as $$ select pg_catalog.to_jsonb(nextval('public.calls')) $$`)
	f.spec.Type = "type"
	f.insert("a")
	f.install()
	plan, err := f.admin.DB.PlanFor(f.t.Context(), f.spec, f.status())
	check(f.t, err)
	_, err = plan.CountMissing(f.t.Context(), capture.Backfill{})
	check(f.t, err)
	if f.Text(`select is_called from calls`) == "true" || f.Text(`select event_type from outbox_events`) != "x" {
		f.t.Error("capture called a function of the table's owner")
	}
}

func TestReplacedMySQLTable(t *testing.T) {
	t.Parallel()
	for _, url := range []string{testdb.MySQL(t), testdb.MariaDB(t)} {
		f := onMySQL(t, url)
		f.install()
		user := "u" + rand.Text()
		f.Run("create user "+user, "grant super on *.* to "+user, "grant select, lock tables on "+f.Text(`select database()`)+".* to "+user)
		t.Cleanup(func() { _, err := f.Exec("drop user " + user); check(t, err) })
		root := f.admin.DB.DB
		f.admin.DB.DB = capturetest.Open(t, "mysql", strings.Replace(f.dsn, "root", user, 1)).DB
		f.wantHealth(capture.Unknown, "TRIGGER")
		f.Run("grant trigger on app to " + user)
		f.wantHealth(capture.Active, "")

		f.Run(`create table fresh like app`, `rename table app to retired, fresh to app`)
		f.insert("a")
		f.wantHealth(capture.Lost, "another table")
		if err := f.admin.Remove(t.Context()); !strings.Contains(outrider.Hint(err), "`retired`") {
			t.Errorf("Remove = %v (%s)", err, outrider.Hint(err))
		}
		f.admin.DB.DB = root
		f.resync()
		f.Run(`insert into retired values ('x', 'k', 'x')`)
		f.insert("b")
		f.wantPayloads("a b")
	}
}

// The role's limits are below the duration of each step, which a trigger prolongs.
func TestRoleTimeouts(t *testing.T) {
	testkit.Timed(t, "the timeouts of a role")
	t.Parallel()
	cluster := capturetest.NewCluster(t)
	for _, mode := range []capture.Mode{capture.Log, capture.Trigger} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			f, role := onPostgres(t, cluster, mode), "limited_"+string(mode)
			f.Run(`create role `+role+` superuser login`, `do $$ declare setting text; begin
				for setting in select name from pg_settings where name in ('transaction_timeout', 'statement_timeout', 'idle_in_transaction_session_timeout') loop
					execute format('alter role `+role+` set %s = 2000', setting);
				end loop; end $$`,
				`create function slow() returns trigger language plpgsql as $$ begin perform pg_sleep(2.5); return null; end $$;
				create trigger slow after insert on outbox_events for each row execute function slow()`)
			f.admin.DB.DB = capturetest.Open(t, "pgx", strings.Replace(f.dsn, "postgres@", role+"@", 1)).DB
			f.insert("a")
			f.install()
			f.run()
			f.insert("b")
			f.wantPayloads("a b")

			f.Run(`create trigger slow after insert on outbox_migrations execute function slow()`)
			_, err := migrate.Up(t.Context(), f.admin.DB.DB, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Inbox})
			check(t, err)
		})
	}
}
