package rowstore_test

import (
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func TestPendingIsEstimatedAboveTheCap(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		create  func(testing.TB) *database
		fill    string
		pending int64
	}{
		"random IDs": {onPostgres, `create table backlog as select gen_random_uuid() as id, 'PENDING' as status from generate_series(1, 25000);
			alter table backlog add primary key (id)`, 25_000},
		"sampled": {onPostgres, `create table backlog as select 1000 * g::bigint as id, case when g % 7 = 0 then 'PUBLISHED' else 'PENDING' end as status
			from generate_series(1, 140000) g; alter table backlog add primary key (id)`, 120_000},
		"SQLite": {onSQLite, `create table backlog (id integer primary key, status text);
			with recursive c(i) as (select 1 union all select i + 1 from c where i < 11000) insert into backlog select i, 'PENDING' from c`, 11_000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := c.create(t)
			db.exec(t, c.fill)
			db.exec(t, `insert into outbox_row_sources (source, destination, number) values ('backlog', 'main', 1)`)
			status, err := db.open(t, rowstore.Table{Name: "backlog", Status: &rowstore.Status{}}).(store.Inspector).Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if n := status.Destinations[0].Pending; !n.Estimate || n.N < c.pending*98/100 || n.N > c.pending*102/100 {
				t.Errorf("%+v pending, want about %d", n, c.pending)
			}
		})
	}
}
