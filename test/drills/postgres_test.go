package drills

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func timePartitionMissing(d *drill) {
	d.exec("drop table shop_outbox")
	d.exec(`create table shop_outbox (id bigserial, created_at timestamptz default now(), claimed_at timestamptz, %s,
		primary key (id, created_at)) partition by range (created_at)`, adoptedColumns)
	d.exec("create table shop_outbox_old partition of shop_outbox for values from (current_date - 3) to (current_date - 2)")
	d.startDelivery()
	d.awaitLanes()
	insert := d.insertStatement(placed, "a")
	if _, err := d.db.Exec(insert); err == nil {
		d.t.Fatal("an insert succeeded without a partition")
	}

	d.awaitOutput("status", "inserts fail")
	doctor := d.doctor().prints("CRITICAL partition-missing", "deletes nothing")
	d.exec("%s", doctor.find(`owner, run: (create table .*)`))
	d.doctor().omits("partition-missing|partitions-low")
	d.exec("%s", insert)
	d.wantDelivered("1")
}

func partitionDetached(d *drill) {
	d.enqueue(placed, "a")
	d.startDelivery()
	d.wantDelivered("1")
	tx, err := d.db.BeginTx(d.t.Context(), nil)
	d.check(err)
	_, err = tx.Exec("lock table outbox_events; " + d.insertStatement(shipped, "a", "a"))
	d.check(err)
	_, err = tx.Exec("alter table outbox_events detach partition outbox_events_p0")
	d.check(err)
	d.check(tx.Commit())

	attach := d.doctor().prints("CRITICAL partition-missing").find(fixOf("partition-missing") + `.*(alter table .*? to \(\w+\))`)
	d.wantPayloads(d.receiver.accepted(), "1")
	d.exec("%s", strings.Replace(attach, "NAME", "outbox_events_p0", 1))
	d.doctor().omits("partition-missing")
	d.wantDelivered("1 2 3")
}

// shadowCatalog makes new sessions prefer objects in the schema public to built-in ones.
func shadowCatalog(d *drill) {
	d.exec("alter database %s set search_path = public, pg_catalog", testdb.DatabaseName(d.t, d.dsn))
}

func oldTransaction(d *drill) {
	shadowCatalog(d)
	var columns string
	d.check(d.db.QueryRow(`select string_agg(attname, ', ') from pg_attribute
		where attrelid = 'pg_stat_activity'::regclass and attname <> 'xact_start'`).Scan(&columns))
	d.exec(`create view public.pg_stat_activity as
		select %s, xact_start - (application_name = 'report')::int * interval '1 hour' as xact_start from pg_catalog.pg_stat_activity`, columns)
	tx, err := d.db.BeginTx(d.t.Context(), nil)
	d.check(err)
	_, err = tx.Exec("set application_name = report; " + d.insertStatement(placed, "a"))
	d.check(err)
	d.enqueue(placed, "b")
	d.startDelivery()
	d.wantDelivered("2")

	fix := d.doctor().prints("WARNING old-transaction", "'report'").find(`select pg_terminate_backend\(\d+\)`)
	d.exec("%s", fix)
	testkit.Until(d.t, "the session ends", func() bool {
		var sessions int
		d.check(d.db.QueryRow("select count(*) from pg_stat_activity where datname = current_database() and application_name = 'report'").Scan(&sessions))
		return sessions == 0
	})
	d.doctor().omits("old-transaction")
	d.enqueue(placed, "a")
	d.wantDelivered("2", "3")
}

func setClockOffset(d *drill, offset string) {
	var script strings.Builder
	for _, name := range []string{"clock_timestamp", "statement_timestamp", "now"} {
		fmt.Fprintf(&script, "create or replace function public.%s() returns timestamptz return pg_catalog.%[1]s() + interval '%s';", name, offset)
	}
	d.exec("%s", &script)
}

func clockSkew(d *drill) {
	shadowCatalog(d)
	d.exec("drop schema public cascade; create schema public") // column defaults must use the new clock
	setClockOffset(d, "-2 minutes")
	d.createTables()
	d.enqueue(placed, "a")
	d.startDelivery()
	d.wantDelivered("1")

	d.doctor().prints("WARNING clock-skew", `clock is [12]m\d+s behind`)
	setClockOffset(d, "0")
	d.awaitLanes() // the step has expired the lease
	d.doctor().omits("clock-skew")
	d.enqueue(shipped, "a")
	d.wantDelivered("1 2")
}

// useOwnRole makes the configuration connect as a new role that is not a superuser.
func useOwnRole(d *drill) string {
	role := uniqueName()
	d.exec("create role %s login password 'relay-password'", role)
	d.t.Cleanup(func() { d.exec("drop owned by %s; drop role %[1]s", role) })
	d.exec("grant all on all tables in schema public to %s; grant all on all sequences in schema public to %[1]s", role)
	dsn, err := url.Parse(d.dsn)
	d.check(err)
	dsn.User = url.UserPassword(role, "relay-password")
	d.dsn = dsn.String()
	return role
}

func exportsBacklog(d *drill) bool {
	response, err := http.Get("http://" + d.listen + "/metrics")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	d.check(err)
	return strings.Contains(string(body), "outrider_pending_events{")
}

func metricsStale(d *drill) {
	role := useOwnRole(d)
	d.listen, d.metricsEvery = fmt.Sprint("127.0.0.1:", testdb.AssignedPort(d.t)), "4s"
	d.startDelivery()
	testkit.Until(d.t, "the backlog is exported", func() bool { return exportsBacklog(d) })
	d.exec("revoke select on outbox_held_keys from %s", role)
	testkit.Until(d.t, "the relay logs the cause and omits the backlog", func() bool {
		return strings.Contains(d.relay.output(), "cannot collect database metrics") && !exportsBacklog(d)
	})

	fix := d.doctor().prints("CRITICAL privileges-missing").find(`(?i)grant select on .*?` + role + `"?`)
	d.exec("%s", fix)
	d.status().prints(`^orders `)
	testkit.Until(d.t, "the backlog is exported again", func() bool { return exportsBacklog(d) })
}
