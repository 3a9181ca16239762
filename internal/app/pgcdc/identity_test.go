package pgcdc_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
)

func TestIdentityAndOrder(t *testing.T) {
	t.Parallel()
	cluster := capturetest.NewCluster(t)
	for name, test := range map[string]func(*fixture){
		"new installation": newInstallationSurvivesReuse, "reinstall": reinstallAfterTruncate, "truncate": truncateWhileCapturing, "composite key": compositeKey, "random IDs": randomIDs,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			t.Run("log", func(t *testing.T) { test(onPostgres(t, cluster, capture.Log)) })
			t.Run("trigger", func(t *testing.T) { test(onPostgres(t, cluster, capture.Trigger)) })
			onMySQLServers(t, test)
		})
	}
}

// numbered gives the table a sequence, and a namespace as an earlier release stored it.
func (f *fixture) numbered() {
	f.Run(`drop table app`, `create table app (id serial primary key, k text, body text)`)
	name := f.admin.DB.Quote(f.Text(f.choose(`select current_schema`, `select database()`)), "app")
	f.Run(`insert into outbox_capture_namespaces values ('` + name + `', 'EARLIER')`)
}

// refill restarts the sequence.
func (f *fixture) refill(bodies ...string) {
	f.Run(`truncate table app`+f.choose(` restart identity`, ""), `insert into app (k, body) values ('k', '`+strings.Join(bodies, `'), ('k', '`)+`')`)
}

// wantReceived applies a consumer's deduplication.
func (f *fixture) wantReceived(want string) {
	f.t.Helper()
	seen, got := map[string]bool{}, []string{}
	for _, e := range f.events() {
		if !seen[e.ID] {
			seen[e.ID], got = true, append(got, string(e.Payload))
		}
	}
	if strings.Join(got, " ") != want {
		f.t.Fatalf("a consumer receives %q, want %q", got, want)
	}
}

func newInstallationSurvivesReuse(f *fixture) {
	f.Run(`drop table app`, `create table app (id serial primary key, k text, body text)`)
	f.install()
	f.run()
	f.refill("a", "b")
	f.refill("c", "d")
	f.wantReceived("a b c d")
	check(f.t, f.status().Err())
}

func reinstallAfterTruncate(f *fixture) {
	f.numbered()
	f.refill("a", "b", "c")
	f.install()
	check(f.t, f.admin.Remove(f.t.Context()))
	f.refill("a", "d", "e", "f")
	if r := f.install(); r.Copied != 3 {
		f.t.Errorf("Install = %+v", r)
	}
	f.run()
	f.wantReceived("a b c d e f")
}

func truncateWhileCapturing(f *fixture) {
	f.numbered()
	f.install()
	f.run()
	f.refill("a", "b")
	f.refill("c", "d", "e")
	f.Run(`delete from app where id = 1`)
	f.catchUp()
	f.wantHealth(capture.Lost, "2 events have the ID of an earlier")
	f.resync()
	check(f.t, f.status().Err())
	f.wantPayloads("a b c d e c d")

	f.refill("f", "g")
	f.wantReceived("a b e c d f g")
	check(f.t, f.status().Err())
	// The copying query must derive the same IDs as the trigger and the decoder.
	if _, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{}); !errors.Is(err, capture.ErrIntact) {
		f.t.Errorf("Resync = %v", err)
	}
}

func compositeKey(f *fixture) {
	f.insert("a", "a")
	f.wantRefusal("not unique")
	f.Run(`drop table app`, `create table app (id int, k varchar(9), body text, primary key (k, id))`)
	f.wantRefusal("not unique")

	// The key of a partitioned table must include the partitioning column.
	f.Run(`drop table app`, f.choose(
		`create table app (id serial, day int, k text, body text, primary key (id, day)) partition by range (day)`,
		`create table app (id int auto_increment, day int, k text, body text, primary key (id, day)) partition by hash (day)`))
	f.install()
}

func randomIDs(f *fixture) {
	f.spec.Order = nil
	f.Run(`alter table app add created_at timestamp`,
		`insert into app values ('c', 'k', '1', '2026-01-01'), ('a', 'k', '2', '2026-01-02'), ('b', 'k', '3', '2026-01-03')`)
	f.install()
	f.run()
	f.wantPayloads("1 2 3")
}

// Without statistics, the planner could read all earlier events for each new one.
func TestReuseSearchIsLinear(t *testing.T) {
	t.Parallel()
	const events = 2000
	f := onPostgres(t, capturetest.NewCluster(t, "autovacuum = off"), capture.Trigger)
	f.numbered()
	f.Run(fmt.Sprintf(`insert into app (k, body) select 'k', n from generate_series(1, %d) n`, events))
	f.install()
	single := capturetest.Open(t, "pgx", f.dsn)
	f.admin.DB.DB = single.DB
	check(t, f.status().Err())
	single.Close() // a session reports its statistics when it ends
	const indexes = ` from pg_stat_user_indexes where relname like 'outbox\_events%'`
	f.Await(fmt.Sprint(`select sum(idx_scan) >= `, events, indexes))
	if f.Text(fmt.Sprint(`select sum(idx_tup_read) < `, 10*events, indexes)) != "true" {
		t.Errorf("the search read %s index entries", f.Text(`select sum(idx_tup_read)`+indexes))
	}
}
