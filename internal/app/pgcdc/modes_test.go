package pgcdc_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// TestModes holds the log decoder and the triggers of package capture to the same behavior.
func TestModes(t *testing.T) {
	cluster := capturetest.NewCluster(t)
	for name, test := range map[string]func(*fixture){
		"lifecycle": lifecycle, "values": values, "types": columnTypes, "schema change": schemaChange,
		"resync": resync, "install under load": installUnderLoad, "refusals": refusals, "partitions": partitions,
		"other schema": otherSchema, "retyped columns": retypedColumns, "renamed payload": renamedPayload, "reused IDs": reusedIDs,
	} {
		t.Run(name+"/log", func(t *testing.T) { test(onPostgres(t, cluster, capture.Log)) })
		t.Run(name+"/trigger", func(t *testing.T) { test(onPostgres(t, cluster, capture.Trigger)) })
		t.Run(name+"/mysql", func(t *testing.T) { onMySQLServers(t, test) })
	}
}

func onMySQLServers(t *testing.T, test func(*fixture)) {
	t.Helper()
	for _, env := range testkit.Variants(t, testdb.EnvMySQL, testdb.EnvMariaDB) {
		t.Run(strings.TrimPrefix(env, "OUTRIDER_TEST_"), func(t *testing.T) { test(onMySQL(t, testdb.New(t, env))) })
	}
}

func lifecycle(f *fixture) {
	f.insert("b", "a")
	if first, second := f.install(), f.install(); first.Copied != 2 || second.Changed {
		f.t.Errorf("installations = %+v, %+v", first, second)
	}
	f.run()
	for _, body := range []string{"rolled-back", "deleted"} {
		tx, err := f.Begin()
		check(f.t, err)
		_, err = tx.Exec(`insert into app values ('x', 'k', '` + body + `')`)
		check(f.t, err)
		_, err = tx.Exec(`delete from app where id = 'x'`)
		check(f.t, err)
		if body == "deleted" {
			check(f.t, tx.Commit())
		}
		tx.Rollback()
	}
	f.Run(`update app set body = 'updated'`)
	f.wantPayloads("a b deleted")

	check(f.t, f.admin.Remove(f.t.Context()))
	f.insert("c")
	if r := f.install(); r.Copied != 1 {
		f.t.Errorf("a reinstallation copied %d rows, want 1", r.Copied)
	}
	check(f.t, f.admin.Remove(f.t.Context()))
	f.insert("skipped")
	f.spec.Start = capture.FromNow
	f.install()
	f.Run(`truncate table app`)
	f.insert("d")
	f.wantPayloads("a b deleted c d")

	options := migrate.Options{Dialect: f.admin.DB.Dialect, Set: migrate.Capture}
	if _, err := migrate.Down(f.t.Context(), f.DB.DB, options); !errors.Is(err, migrate.ErrPending) {
		f.t.Errorf("Down while capturing = %v", err)
	}
	check(f.t, f.admin.Remove(f.t.Context()))
	_, err := migrate.Down(f.t.Context(), f.DB.DB, options)
	check(f.t, err)
}

// captureTwice runs an INSERT before and after the installation, and expects the same events from both.
func (f *fixture) captureTwice(insert string, want ...outrider.Event) []outrider.Record {
	f.t.Helper()
	f.Run(insert)
	f.install()
	f.run()
	f.Run(insert)
	got := f.events()
	if len(got) != 2*len(want) {
		f.t.Fatalf("got %d events, want %d", len(got), 2*len(want))
	}
	for i, e := range got {
		w := want[i%len(want)]
		w.ContentType = capture.DefaultContentType
		if w.ID == "" {
			sum := fmt.Sprintf("%x", sha256.Sum256([]byte(f.Text(`select namespace from outbox_capture_namespaces`)+w.Headers[header.SourceID])))
			w.ID = sum[:12] + "8" + sum[13:16] + "8" + sum[17:32]
		}
		if diff := cmp.Diff(w, e.Event, cmp.Comparer(samePayload)); diff != "" {
			f.t.Errorf("event %d (-want +got):\n%s", i, diff)
		}
	}
	return got
}

func samePayload(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

const (
	someUUID = "0a1b2c3d-0000-4000-8000-00000000000f"
	someHex  = "0a1b2c3d00004000800000000000000f"
)

type headers = map[string]string

func values(f *fixture) {
	const odd = `it's "@" $1 ? \ 한`
	f.Run(`alter table app add meta text, add ` + f.admin.DB.Quote("Odd '@ $$") + ` text, add n int`)
	f.spec.Headers, f.spec.Order = "meta", []string{"n"}
	f.spec.HeaderColumns = []capture.HeaderColumn{{Header: odd, Column: "Odd '@ $$"}}
	f.captureTwice(`insert into app values
		('`+someUUID+`', 'k ', '{ "a":1.50, "b":"😀" }', null, null, 1),
		(upper('`+someUUID+`'), '', '', '', '', 2),
		('order-é', null, null, '{"a": "b", "n": 1, "traceparent": "t"}', '{"x":1}', 3),
		('4', repeat('é', 1025), 'kept', 'not JSON', null, 4),
		('5', 'k', repeat('x', 50000), '[1]', null, 5)`,
		outrider.Event{ID: someHex, Key: "k ", Payload: []byte(`{ "a":1.50, "b":"😀" }`)},
		outrider.Event{ID: someHex, Payload: []byte{}, Headers: headers{header.SourceID: strings.ToUpper(someUUID), odd: ""}},
		outrider.Event{Traceparent: "t", Headers: headers{header.SourceID: "order-é", header.NullKey: "true", "a": "b", "n": "1", odd: `{"x":1}`}},
		outrider.Event{Payload: []byte("kept"), Headers: headers{header.SourceID: "4", "headers": "not JSON",
			header.Error: capture.ProblemLongKey, header.LongKey: strings.Repeat("é", 1025)}},
		outrider.Event{Key: "k", Payload: bytes.Repeat([]byte("x"), 50000), Headers: headers{header.SourceID: "5", "headers": "[1]"}})
}

func columnTypes(f *fixture) {
	f.Run(f.choose(`create domain blob as bytea; create table typed (id bigint, uid bytea, body blob, made timestamp, due bigint, flag boolean, meta jsonb)`,
		`create table typed (id bigint, uid binary(16), body blob, made datetime(6), due bigint, flag boolean, meta json)`))
	f.spec.Table = "typed"
	f.spec.Mapping = capture.Mapping{EventID: "uid", Payload: "body", CreatedAt: "made", AvailableAt: "due", Zone: "+09:00", Type: "=it's", AggregateType: "flag", Headers: "meta"}
	binary := func(digits string) string { return f.choose(`'\x`, `x'`) + digits + `'` }
	got := f.captureTwice(`insert into typed values
		(1, `+binary(someHex)+`, `+binary("00ff5c")+`, '2026-01-02 09:00:00.123456', 1800000000123, true, '{"a": "b"}'),
		(2, null, '', '1000-01-01', 0, null, 'null'),
		(3, null, null, null, 9223372036854775807, null, null)`,
		outrider.Event{ID: someHex, Key: "1", Type: "it's", AggregateType: f.choose("true", "1"), Payload: []byte{0, 0xff, '\\'},
			AvailableAt: time.UnixMilli(1800000000123), Headers: headers{"a": "b"}},
		outrider.Event{Key: "2", Type: "it's", Payload: []byte{}, Headers: headers{header.SourceID: "2"}},
		outrider.Event{Key: "3", Type: "it's", Headers: headers{header.SourceID: "3", header.Error: capture.ProblemTime}})
	if want := time.Date(2026, 1, 2, 0, 0, 0, 123456000, time.UTC); !got[0].CreatedAt.Equal(want) || !got[3].CreatedAt.Equal(want) {
		f.t.Errorf("created at %v and %v, want %v", got[0].CreatedAt, got[3].CreatedAt, want)
	}
}

func schemaChange(f *fixture) {
	f.install()
	f.insert("a")
	f.Run(`alter table app add tenant varchar(9) default 'acme'`)
	f.spec.HeaderColumns = []capture.HeaderColumn{{Header: "tenant", Column: "tenant"}}
	f.install()
	f.run()
	f.insert("b")
	f.wantPayloads("a b")
	f.Run(`alter table app drop k`, `insert into app (id, body) values ('c', 'precious')`, `alter table app add k text`)
	f.insert("d")
	got := f.events()
	if len(got) != 4 || got[1].Headers["tenant"] != "acme" || !bytes.Contains(got[2].Payload, []byte("precious")) || got[3].Key != "k" {
		f.t.Fatalf("events = %+v", got)
	}
	for i, e := range got {
		if (e.Headers[header.Error] != "") != (i == 2) {
			f.t.Errorf("event %d has the headers %v", i, e.Headers)
		}
	}
}

func resync(f *fixture) {
	f.Run(`alter table app add made timestamp default current_timestamp`)
	f.spec.CreatedAt = "made"
	f.install()
	stop := f.run()
	f.insert("a")
	f.wantPayloads("a")
	if _, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{}); !errors.Is(err, capture.ErrIntact) {
		f.t.Fatalf("Resync = %v", err)
	}
	if stop(); f.spec.Mode == capture.Log {
		f.Await(`select true from pg_drop_replication_slot('` + f.status().Object + `')`)
	} else {
		f.Run(`drop trigger ` + f.status().Object + f.choose(" on app", ""))
	}
	f.insert("b")
	f.Run(`insert into app values ('old', 'k', 'old', '2001-01-01')`)
	f.run()
	f.wantRefusal("outrider capture resync")
	_, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{Since: time.Now().Add(-48 * time.Hour)})
	check(f.t, err)
	f.insert("c")
	f.wantPayloads("a b c")
}

func installUnderLoad(f *fixture) {
	var writer sync.WaitGroup
	var installed atomic.Bool
	var want []string
	writer.Go(func() {
		for after := 0; after < 20 && f.t.Context().Err() == nil; {
			want = append(want, fmt.Sprintf("%06d", len(want)))
			if f.insert(want[len(want)-1]); installed.Load() {
				after++
			}
		}
	})
	f.t.Cleanup(writer.Wait)
	f.Await(`select count(*) > 0 from app`)
	f.install()
	installed.Store(true)
	f.run()
	writer.Wait()
	f.wantPayloads(strings.Join(want, " "))
}

func refusals(f *fixture) {
	f.Run(`create table other (id int, k text, body text)`)
	f.install()
	valid := f.spec
	for want, change := range map[string]func(){
		"does not exist":         func() { f.spec.Table = "nothing" },
		"its own table":          func() { f.spec.Table = "outbox_events" },
		"already captures":       func() { f.spec.Table = "other" },
		"body, id, k":            func() { f.spec.Payload = "bodies" },
		"does not contain times": func() { f.spec.CreatedAt = "k" },
		"table.zone":             func() { f.spec.Zone = "Nowhere" },
	} {
		f.spec = valid
		change()
		f.wantRefusal(want)
	}
}

func otherSchema(f *fixture) {
	f.spec.Schema, f.spec.Table = "App "+rand.Text(), "outbox_events"
	schema := f.admin.DB.Quote(f.spec.Schema)
	f.Run("create schema "+schema, "create table "+schema+".outbox_events (id varchar(9), k text, body text)")
	f.t.Cleanup(func() { _, err := f.Exec("drop schema " + schema + f.choose(" cascade", "")); check(f.t, err) })
	f.captureTwice("insert into "+schema+".outbox_events values ('1', 'k', null)", outrider.Event{Key: "k", Headers: headers{header.SourceID: "1"}})
	check(f.t, f.status().Err())
}

func partitions(f *fixture) {
	f.Run(`drop table app`, `create table app (id int, k text, body text) partition by range (id)`+
		f.choose(`; create table low partition of app for values from (0) to (10)`, ` (partition low values less than (10))`))
	f.insert("1")
	f.install()
	f.Run(f.choose(`create table high (body text, k text, id int); alter table app attach partition high default`,
		`alter table app add partition (partition high values less than maxvalue)`))
	f.insert("11", "2")
	f.Run(f.choose(`drop table low`, `alter table app drop partition low`))
	f.run()
	f.wantPayloads("1 11 2")
}

// The application's user needs no privileges on the outbox, and any user can see that the trigger was dropped.
func TestMySQLPrivileges(t *testing.T) {
	for _, url := range []string{testdb.MySQL(t), testdb.MariaDB(t)} {
		f := onMySQL(t, url)
		f.install()
		user := f.status().Object[:21]
		f.Run("create user "+user, "grant insert on app to "+user, "grant select on outbox_capture to "+user)
		t.Cleanup(func() { _, err := f.Exec("drop user " + user); check(t, err) })
		limited := capturetest.Open(t, "mysql", strings.Replace(f.dsn, "root", user, 1))
		limited.Run(`insert into app values ('a', 'k', 'a')`)
		f.wantPayloads("a")
		f.admin.DB.DB = limited.DB
		f.wantHealth(capture.Unknown, "")
		f.Run("drop trigger " + f.status().Object)
		if s := f.status(); s.Health != capture.Lost {
			t.Errorf("status = %+v", s)
		}
	}
}
