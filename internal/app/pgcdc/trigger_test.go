package pgcdc_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/capture/header"
)

func TestPostgresTrigger(t *testing.T) {
	cluster := capturetest.NewCluster(t)
	for name, test := range map[string]func(*fixture){"casts": casts, "enabled again": enabledAgain} {
		t.Run(name, func(t *testing.T) { test(onPostgres(t, cluster, capture.Trigger)) })
	}
}

// The trigger has the installer's privileges, so it must not call functions of the table's owner.
func casts(f *fixture) {
	f.Run(`alter table app add uid bytea, add raw bytea, add flag boolean, add n bigint, add made timestamptz, add local timestamp`,
		`create type custom as enum ('x'); create sequence calls`)
	for _, target := range []string{"text", "bytea", "numeric", "timestamptz", "timestamp", "json"} {
		f.Run(fmt.Sprintf(`create function custom_%[1]s(custom) returns %[1]s language sql as $$ select nextval('public.calls'); select null::%[1]s $$;
			create cast (custom as %[1]s) with function custom_%[1]s as implicit`, target))
	}
	columns := []string{"uid", "raw", "flag", "n", "made", "local"}
	f.spec.Mapping = capture.Mapping{AggregateID: "uid", Payload: "raw", Type: "flag", CreatedAt: "made", AvailableAt: "n", Zone: "+09:00"}
	for i, column := range columns {
		if column == "local" {
			f.spec.CreatedAt = column
		}
		f.install()
		f.Run(`alter table app alter `+column+` type custom using null`, `insert into app (id, `+column+`) values ('`+column+`', 'x')`)
		if f.Text(`select is_called from calls`) == "true" {
			f.t.Errorf("the trigger called a cast of column %s", column)
		}
		e, isTime := f.events()[i], i >= 3
		var row map[string]string
		switch failed := e.Headers[header.Error] != ""; {
		case failed != isTime, isTime && (json.Unmarshal(e.Payload, &row) != nil || row[column] != "x"), !isTime && e.Key+string(e.Payload)+e.Type != "x":
			f.t.Errorf("column %s: event = %+v", column, e)
		}
		f.Run(`alter sequence calls restart`)
		if isTime { // the next installation requires a time
			f.Run(`alter table app alter ` + column + ` type timestamptz using null`)
		}
	}
}

func enabledAgain(f *fixture) {
	f.Run(`drop table app; create table app (id text, k text, body text) partition by list (k); create table part partition of app default`)
	f.install()
	want := ""
	for _, table := range []string{"app", "part"} {
		f.Run(`alter table app enable trigger all`, `vacuum (full, freeze) pg_trigger, pg_depend`)
		check(f.t, f.status().Err())
		f.Run(`alter table ` + table + ` disable trigger all`)
		f.insert(table)
		f.wantRefusal("missing or disabled")
		f.Run(`alter table ` + table + ` enable trigger all`)
		f.wantRefusal("enabled again")
		_, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{})
		check(f.t, err)
		f.wantPayloads(want + table)
		want = table + " "
	}
	f.Run(`alter table app enable always trigger ` + f.status().Object)
	check(f.t, f.status().Err())
}
