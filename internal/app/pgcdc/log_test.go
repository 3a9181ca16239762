package pgcdc_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/pgcdc"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestLog(t *testing.T) {
	cluster := capturetest.NewCluster(t, "max_slot_wal_keep_size = 64MB")
	for name, test := range map[string]func(*fixture){
		"messages": messages, "commit order": commitOrder, "existing slot": existingSlot, "idle": idleOutbox,
		"failed write": failedWrite, "fence": fence, "losses": losses, "privileges": privileges, "row filter": rowFilter,
	} {
		t.Run(name, func(t *testing.T) { test(onPostgres(t, cluster, capture.Log)) })
	}
}

func TestWrongWALLevel(t *testing.T) {
	f := onPostgres(t, capturetest.NewCluster(t, "wal_level = replica"), capture.Log)
	f.wantRefusal("ALTER SYSTEM SET wal_level = logical;")
	f.spec.Mode = capture.Trigger
	f.install()
	f.Run(`create role writer; grant insert on app to writer; set local role writer; insert into app values ('a', 'k', 'a')`)
	f.wantPayloads("a")
}

func messages(f *fixture) {
	f.spec.MessagePrefixes = []string{"outbox"}
	f.install()
	f.run()
	f.Run(`select pg_logical_emit_message(false, 'outbox', '{"id": 1}'), pg_logical_emit_message(true, 'other', '{"id": 1}')`,
		`begin; select pg_logical_emit_message(true, 'outbox', '{"id": 1}'); rollback`)
	bad := []string{"text", "\xff\x00", "null", "[]", `{"k":"no ID","body":1}`, `{"id":1,"k":"\u0000","body":1}`, `{"id":1,"Body":"misspelled"}`}
	for _, content := range append(bad, `{"id": "\u0000", "body": {"a":  1.50}}`, `{"id": 7, "k": "k", "body": "a\"b"}`) {
		f.Run(fmt.Sprintf(`select pg_logical_emit_message(true, 'outbox', '\x%x'::bytea)`, content))
	}
	f.wantPayloads(strings.Join(bad, " ") + ` {"a":  1.50} a"b`)
	for i, e := range f.events() {
		if (e.Headers[header.Error] != "") != (i < len(bad)) {
			f.t.Errorf("message %q has the headers %v", e.Payload, e.Headers)
		}
	}
}

func commitOrder(f *fixture) {
	f.install()
	stop := f.run()
	tx, err := f.Begin()
	check(f.t, err)
	_, err = tx.Exec(`insert into app values ('late', 'k', 'late')`)
	check(f.t, err)
	f.insert("early")
	f.wantPayloads("early")
	f.awaitConfirmation()
	f.run()
	stop()
	check(f.t, tx.Commit())
	f.wantPayloads("early late")
}

func (f *fixture) awaitConfirmation() {
	f.t.Helper()
	f.Await(`select confirmed_flush_lsn >= '` + f.Text(`select pg_current_wal_lsn()`) + `' from pg_replication_slots where database = current_database()`)
}

func existingSlot(f *fixture) {
	f.Run(`create publication "Previous'" for all tables`, `select pg_create_logical_replication_slot('previous', 'pgoutput')`)
	f.insert("consumed")
	f.Run(`select pg_replication_slot_advance('previous', pg_current_wal_lsn())`, `create table other as table app`)
	f.insert("unconfirmed")
	f.spec.Slot = "previous"
	f.wantRefusal("start: slot")
	f.spec.Start, f.spec.Slot, f.spec.Publication = capture.FromSlot, "misspelled", "Previous'"
	f.wantRefusal("does not exist")
	f.spec.Slot = "previous"
	f.install()
	f.run()
	f.insert("new")
	f.awaitConfirmation()
	f.wantPayloads("unconfirmed new")
	check(f.t, f.admin.Remove(f.t.Context()))
	f.Run(`drop publication "Previous'"`)
}

// fillWAL moves the log ahead by 16 MB per segment.
func (f *fixture) fillWAL(segments int) {
	for range segments {
		f.Run(`create table noise as select 1; drop table noise`, `select pg_switch_wal()`)
	}
}

func idleOutbox(f *fixture) {
	f.install()
	f.fillWAL(3)
	if s := f.status(); s.Health != capture.Inactive || s.Slot.RetainedBytes < 32<<20 || s.LagBytes < 32<<20 || s.Slot.HeadroomBytes == nil {
		f.t.Errorf("status without a relay = %+v", s)
	}
	before := f.status().CapturedUntil
	f.run()
	testkit.Until(f.t, "the slot to release the log", func() bool {
		f.Run(`checkpoint`) // logs a restart point, as the server does every 15 seconds
		s := f.status()
		return s.Slot.RetainedBytes < 1<<20 && s.CapturedUntil.After(before)
	})
}

// Keepalives must not confirm events that could not be stored, and no part of a large transaction may remain.
func failedWrite(f *fixture) {
	f.install()
	f.Run(`alter table outbox_events add constraint broken check (aggregate_id <> '500')`,
		`insert into app select n, n, repeat('x', 10000) from generate_series(1, 500) n`)
	f.run()
	f.Await(`select epoch > 3 from outbox_capture`)
	if n := f.Text(`select count(*) from outbox_events`); n != "0" {
		f.t.Errorf("%s events of an incomplete transaction are visible", n)
	}
	f.Run(`alter table outbox_events drop constraint broken`)
	if n := len(f.events()); n != 500 {
		f.t.Errorf("got %d events, want 500", n)
	}
}

// A relay that loses the slot in the middle of a write must not commit it.
func fence(f *fixture) {
	f.install()
	f.run()
	f.catchUp()
	tx, err := f.Begin()
	check(f.t, err)
	_, err = tx.Exec(`lock table outbox_events in exclusive mode`)
	check(f.t, err)
	f.insert("a")
	f.Await(`select count(*) = 1 from pg_locks where not granted and relation = 'outbox_events'::regclass`)
	// This is what a successor would have done.
	_, err = tx.Exec(`update outbox_capture set epoch = epoch + 1, lsn = pg_current_wal_lsn() - '0/0';
		insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('', 'k', '', 'a')`)
	check(f.t, err)
	check(f.t, tx.Commit())
	f.insert("b")
	f.wantPayloads("a b")
}

func losses(f *fixture) {
	f.install()
	name := f.status().Object
	var want []string
	for reason, damage := range map[string]func(){
		"invalidated":      func() { f.fillWAL(7); f.Run(`checkpoint`) },
		"ahead":            func() { f.Run(`select pg_replication_slot_advance('` + name + `', pg_current_wal_lsn())`) },
		"does not publish": func() { f.Run(`alter publication ` + name + ` drop table app`) },
		"did not exist": func() {
			f.Run(`drop publication `+name, `insert into app values ('deleted'); delete from app where id = 'deleted'`, `create publication `+name+` for table app`)
		},
	} {
		f.Await(`select not active from pg_replication_slots where database = current_database()`)
		want = append(want, reason)
		f.insert(reason)
		damage()
		stop := f.run()
		f.Await(`select lost <> '' from outbox_capture`)
		f.wantRefusal(reason)
		_, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{})
		check(f.t, err)
		f.wantPayloads(strings.Join(want, " "))
		stop()
	}
}

// Running the statements in the hints must be sufficient.
func privileges(f *fixture) {
	f.Run(`create role "Relay" login; grant all on outbox_capture, outbox_capture_namespaces to "Relay"; grant usage on outbox_events_id_seq to "Relay"`)
	f.admin.DB.DB = capturetest.Open(f.t, "pgx", strings.Replace(f.dsn, "postgres@", "Relay@", 1)).DB
	follow := func(hint string) {
		_, statements, _ := strings.Cut(hint, "run: ")
		statements, _, _ = strings.Cut(statements, " on Amazon")
		f.Run(statements)
	}
	f.insert("a")
	for _, fix := range []string{"GRANT SELECT", "ALTER ROLE", "CREATE PUBLICATION"} {
		follow(f.wantRefusal(fix))
	}
	f.install()
	f.Run(`revoke all on app, outbox_events, outbox_events_id_seq, outbox_capture, outbox_capture_namespaces from "Relay"; grant select on outbox_capture to "Relay"`)
	follow(outrider.Hint(pgcdc.CheckPrivileges(f.t.Context(), f.admin.DB)))
	f.run()
	f.insert("b")
	f.wantPayloads("a b")
}

// BenchmarkCapture drains b.N events of 250 bytes, with random IDs and 1,000 keys, from the log into the outbox.
func BenchmarkCapture(b *testing.B) {
	f := onPostgres(b, capturetest.NewCluster(b, "fsync = on", "wal_writer_delay = 200ms"), capture.Log)
	f.install()
	f.Run(fmt.Sprintf(`do $$ begin for low in 1..%d by 100 loop
		set local synchronous_commit = off;
		insert into app select gen_random_uuid(), n %% 1000, repeat('x', 250) from generate_series(low, least(low + 99, %[1]d)) n;
		commit;
	end loop; end $$`, b.N), `checkpoint`)
	b.ResetTimer()
	f.run()
	f.catchUp()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "events/s")
}
