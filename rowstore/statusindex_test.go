package rowstore_test

import (
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
)

// The statistics show that half of the rows are pending, but not that they are the last ones.
func TestClaimsAndPollsDoNotReadTheHistory(t *testing.T) {
	t.Parallel()
	const byID, byTime = `create index on jobs (status, id)`, `create index on jobs (status, run_at, id); create index on jobs (run_at, id)`
	for name, c := range map[string]struct {
		table *rowstore.Table
		setup string
	}{
		"events":         {&rowstore.Table{Name: "jobs", Status: &rowstore.Status{}}, byID},
		"two statuses":   {&rowstore.Table{Name: "jobs", Status: &rowstore.Status{}, AlsoPending: []string{"RETRY"}}, byID},
		"order by time":  {&rowstore.Table{Name: "jobs", Status: &rowstore.Status{}, Order: []string{"run_at"}}, byTime},
		"no status":      {&rowstore.Table{Name: "jobs", PublishedAt: "locked_at"}, `create index on jobs (locked_at, id)`},
		"delayed events": {&rowstore.Table{Name: "jobs", Status: &rowstore.Status{}, AvailableAt: "run_at"}, byTime},
		"tasks":          {adoptedJobs(rowstore.Table{Workers: true, NextAttempt: "run_at"}), byTime},
		"sorted tasks":   {adoptedJobs(rowstore.Table{Workers: true, NextAttempt: "run_at", ClaimOrder: []string{"id"}}), byID + `; create index on jobs (status, run_at, id)`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const finished = 15_000
			if c.table.Status != nil { // unlike DONE, it sorts after PENDING, which makes the index on the status seem costly
				c.table.Status.Published = "PUBLISHED"
			}
			x := idleTable{idleSource{table: c.table}, onNewPostgres(t)}
			x.exec(t, `create table jobs (id bigserial primary key, kind text default 'mail', status varchar(20), attempts int default 0,
				created_at timestamptz, run_at timestamptz, locked_at timestamptz, padding char(200) default '') with (autovacuum_enabled = false)`)
			x.exec(t, `insert into jobs (status, run_at, locked_at) select case when i <= $1 then 'PUBLISHED' else 'PENDING' end,
				to_timestamp(i), case when i <= $1 then now() end from generate_series(1, 2 * $1::int) i`, finished)
			x.exec(t, c.setup+`; analyze jobs`)
			before := x.rowsRead(t)
			x.run(t, idleProcess.poll)
			if read := x.rowsRead(t) - before; read >= finished {
				t.Errorf("a poll and its claims have read %d rows", read)
			}
		})
	}
}
