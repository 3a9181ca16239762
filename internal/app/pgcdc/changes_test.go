package pgcdc_test

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/pgcdc"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/store"
)

// The writer's session outlives the changes, as a pooled one does.
func retypedColumns(f *fixture) {
	f.install()
	f.run()
	writer, err := f.Conn(f.t.Context())
	check(f.t, err)
	defer writer.Close()
	insert := func() {
		_, err := writer.ExecContext(f.t.Context(), `insert into app values ('`+rand.Text()+`', 'k', '{}')`)
		check(f.t, err)
	}
	insert()
	for _, change := range []string{
		f.choose(`alter id type text`, `modify id text`),
		f.choose(`alter body type jsonb using body::jsonb`, `modify body json`),
		f.choose(`alter body type bytea using body::text::bytea`, `modify body blob`),
		f.choose(`alter k type bytea using k::bytea`, `modify k blob`),
	} {
		f.Run("alter table app " + change)
		insert()
	}
	f.wantPayloads("{} {} {} {} {}")
	if r := f.install(); r.Changed != (f.spec.Mode == capture.Trigger) || r.Copied != 0 {
		f.t.Errorf("installation after a change of type = %+v", r)
	}
}

// Without its key, the failed event would not block later ones.
func renamedPayload(f *fixture) {
	f.install()
	f.Run(`alter table app rename column body to content`, `insert into app values ('`+someUUID+`', 'k', 'a')`)
	if f.spec.Mode == capture.Log { // otherwise the row waits for a corrected mapping
		f.Run(`alter table app drop content, add body text`)
	}
	f.run()
	if got := f.events(); len(got) != 1 || got[0].ID != someHex || got[0].Key != "k" || got[0].Headers[header.Error] == "" {
		f.t.Errorf("events = %+v", got)
	}
}

func reusedIDs(f *fixture) {
	f.insert("1", "2")
	f.install()
	f.Run(`drop table app`, `create table app (id int, k text, body text)`, `insert into app values (1, 'k', '1'), (2, 'k', 'new')`)
	_, err := f.admin.Resync(f.t.Context(), f.spec, capture.Backfill{})
	check(f.t, err)
	f.run()
	f.wantPayloads("1 2 new")
}

func rowFilter(f *fixture) {
	f.install()
	for _, filter := range []string{"", " where (k = 'x')"} {
		f.Run("alter publication " + f.status().Publication + " set table app" + filter)
		plan, err := f.admin.DB.PlanFor(f.t.Context(), f.spec, f.status())
		check(f.t, err)
		findings, err := pgcdc.Diagnose(f.t.Context(), plan, f.status().Slot)
		check(f.t, err)
		if slices.ContainsFunc(findings, func(x store.Finding) bool { return x.Code == "capture-publication-filter" }) != (filter != "") {
			f.t.Errorf("findings with filter %q = %v", filter, findings)
		}
	}
}

func TestRowSecurity(t *testing.T) {
	f := onPostgres(t, capturetest.NewCluster(t), capture.Trigger)
	f.insert("a")
	f.Run(`create role installer login; grant all on schema public to installer; grant all on all tables in schema public to installer;
		grant all on all sequences in schema public to installer; alter table app enable row level security`)
	f.admin.DB.DB = capturetest.Open(t, "pgx", strings.Replace(f.dsn, "postgres@", "installer@", 1)).DB
	f.wantRefusal("BYPASSRLS")
	f.Run(`alter role installer bypassrls`)
	f.install()
	f.wantPayloads("a")
}
