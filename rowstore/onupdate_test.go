package rowstore_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func TestUpdatesWriteLocalTime(t *testing.T) {
	t.Parallel()
	onKinds(t, mysqlKinds, func(t *testing.T, db *database) { checkLocalUpdates(t, db, 0) })
}

// The shared servers are in UTC, and have no time zone tables.
func TestServerInLocalTime(t *testing.T) {
	testkit.FullOnly(t, "TestUpdatesWriteLocalTime and TestClockChangesShortenNoWait")
	t.Parallel()
	onKinds(t, mysqlKinds, func(t *testing.T, shared *database) {
		server := testdb.InitMySQLServer(t, shared.dsn, t.TempDir())
		t.Cleanup(server.Kill)
		server.Start(t, "--default-time-zone=+03:00")
		root := connectTo(t, testdb.EnvMySQL, server.DSN("mysql"))
		root.exec(t, `create database shop`)
		root.exec(t, `insert into time_zone values (1, 'N')`)
		root.exec(t, `insert into time_zone_name values (?, 1)`, newYork)
		root.exec(t, `insert into time_zone_transition_type values (1, 0, -18000, 0, 'EST'), (1, 1, -14400, 1, 'EDT')`)
		root.exec(t, `insert into time_zone_transition values (1, ?, 1), (1, ?, 0)`, clocksForward.Unix(), clocksBack.Unix())
		db := migrated(t, connectTo(t, testdb.EnvMySQL, server.DSN("shop")))
		checkLocalUpdates(t, db, 3)
		checkOnUpdateZones(t, db, 3)
		checkClockChanges(t, db, "datetime")
		root.exec(t, `set global time_zone = ?`, newYork)
		checkClockChanges(t, db, "timestamp")
	})
}

// checkLocalUpdates ends tasks of an application at +09:00, with a login that may not write the column denied.
func checkLocalUpdates(t *testing.T, db *database, serverHours int) {
	t.Helper()
	db.exec(t, `create table jobs (id int primary key, payload text, status varchar(12), attempts int, due datetime,
		claimed datetime(6) on update now(6), unmapped datetime(3) on update now(3), denied datetime on update now())`)
	user := testdb.DatabaseName(t, db.dsn)
	user = user[max(0, len(user)-32):]
	db.exec(t, `create user '`+user+`'`)
	defer db.exec(t, `drop user '`+user+`'`)
	db.exec(t, `grant select, insert, delete on * to '`+user+`'`)
	db.exec(t, `grant update (status, attempts, due, claimed, unmapped) on jobs to '`+user+`'`)
	var stateTables string
	noError(t, db.QueryRow(`select group_concat(table_name) from information_schema.tables where table_schema = database() and table_name like 'outbox%'`).Scan(&stateTables))
	for name := range strings.SplitSeq(stateTables, ",") {
		db.exec(t, `grant update on `+name+` to '`+user+`'`)
	}
	limited := &database{db.DB, db.dialect, "mysql://" + user + db.dsn[strings.LastIndex(db.dsn, "@"):]}
	table := rowstore.Table{Name: "jobs", Type: "=Job", Payload: "payload", Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED"},
		Attempts: "attempts", ClaimedAt: "claimed", NextAttempt: "due", Zone: "+09:00", Workers: true}
	for _, now := range []string{"now()", "CURRENT_TIMESTAMP(6)", "current_timestamp"} {
		table.OnDelivery = map[string]string{"due": rowstore.SQL(now)}
		table.OnFailure = map[string]string{"due": rowstore.SQL(now), "unmapped": rowstore.SQL(now)}
		q := limited.tasks(t, table, time.Minute)
		for _, state := range []store.State{store.Published, store.Failed} {
			db.exec(t, `replace into jobs (id, payload, status) values (1, ?, 'PENDING')`, fmt.Sprint(now, state))
			noError(t, q.End(t.Context(), take(t, q), store.Outcome{State: state, Attempts: 1, Class: "other"}))
			for column, want := range map[string]int{"due": 9, "claimed": 9, "unmapped": serverHours, "denied": 0} {
				var got int
				noError(t, db.QueryRow(`select round(timestampdiff(minute, utc_timestamp(), `+column+`) / 60) from jobs where status in ('DONE', 'FAILED')`).Scan(&got))
				if got != want {
					t.Errorf("%v with %s: column %s is %d hours ahead of UTC, want %d", state, now, column, got, want)
				}
			}
		}
	}
}

func TestUnmappedColumnFollowsTheApplicationsSessions(t *testing.T) {
	t.Parallel()
	onKinds(t, mysqlKinds, func(t *testing.T, db *database) { checkOnUpdateZones(t, db, 0) })
}

func checkOnUpdateZones(t *testing.T, db *database, serverHours int) {
	t.Helper()
	for i, c := range []struct {
		created, zone, override string
		hours                   int
	}{
		{"datetime default now()", "UTC", "", 0},
		{"datetime default now()", "", "", 0},
		{"datetime default now()", "+09:00", "", 9},
		{"datetime(6) default localtimestamp(6)", "-05:00", "", -5},
		{"datetime default (now())", "+09:00", "", 9},
		{"datetime", "+09:00", "", serverHours},
		{"datetime default '2020-01-01'", "+09:00", "", serverHours},
		{"datetime default (utc_timestamp())", "UTC", "", serverHours},
		{"timestamp null default now()", "+09:00", "", serverHours},
		{"datetime default now()", "+09:00", "server", serverHours},
		{"datetime", "+09:00", "UTC", 0},
		{"datetime", "UTC", "-05:00", -5},
	} {
		name := fmt.Sprint("zoned", i)
		db.exec(t, `create table `+name+` (id int primary key, payload text, status varchar(12), attempts int, claimed datetime(6),
			created `+c.created+`, updated datetime default now() on update now())`)
		db.exec(t, `insert into `+name+` values (1, '', 'PENDING', 0, null, '2020-01-01', '2020-01-01')`)
		q := db.tasks(t, rowstore.Table{Name: name, Type: "=Job", Payload: "payload", Status: &rowstore.Status{Publishing: "RUNNING", Failed: "FAILED"},
			Attempts: "attempts", ClaimedAt: "claimed", CreatedAt: "created", Zone: c.zone, OnUpdateZone: c.override, Workers: true}, time.Minute)
		noError(t, q.End(t.Context(), take(t, q), store.Outcome{State: store.Published, Attempts: 1}))
		var got int
		noError(t, db.QueryRow(`select round(timestampdiff(minute, utc_timestamp(), updated) / 60) from `+name).Scan(&got))
		if got != c.hours {
			t.Errorf("%+v: the column is %d hours ahead of UTC", c, got)
		}
	}
}

func TestOnUpdateZoneIsChecked(t *testing.T) {
	t.Parallel()
	if err := (rowstore.Table{Name: "t", OnUpdateZone: "UTC"}).Validate(outrider.Postgres); err == nil || !strings.Contains(err.Error(), "on_update_zone") {
		t.Errorf("on PostgreSQL: %v", err)
	}
	onKinds(t, mysqlKinds, func(t *testing.T, db *database) {
		db.exec(t, `create table t (id int primary key, sent datetime, updated datetime on update now())`)
		for _, zone := range []string{"Mars/Olympus", "+25:00", "9", "') --"} {
			err := rowstore.Check(t.Context(), db.DB, db.dialect, rowstore.Table{Name: "t", PublishedAt: "sent", OnUpdateZone: zone})
			if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("on_update_zone: %q: unknown time zone", zone)) {
				t.Errorf("%s: %v", zone, err)
			}
		}
	})
}
