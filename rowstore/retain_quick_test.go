package rowstore_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

var quickAfterWeek = store.SegmentParams{Periods: afterWeek.Periods, Quick: true}

// agingLayout has the IDs, times and index of an adopted table.
type agingLayout struct {
	table     rowstore.Table
	randomIDs bool
	index     string
}

var agingLayouts = map[string]agingLayout{
	"tasks":      {rowstore.Table{Workers: true, Order: []string{"created"}, ClaimedAt: "finished"}, true, "status, finished, created"},
	"sequence":   {rowstore.Table{PublishedAt: "finished"}, false, "status, id"},
	"UUIDs":      {rowstore.Table{Order: []string{"created"}, PublishedAt: "finished", Zone: "+09:00"}, true, "status, created, id"},
	"time index": {rowstore.Table{PublishedAt: "finished"}, true, "finished"},
}

type agingTable struct {
	agingLayout
	*database
	t    *testing.T
	rows int
}

func (l agingLayout) create(t *testing.T, db *database) *agingTable {
	t.Helper()
	l.table.Name, l.table.CreatedAt = "aging", "created"
	l.table.Status = &rowstore.Status{Publishing: "OUT", Failed: "FAILED", Discarded: "DISCARDED"}
	if !l.table.Workers {
		l.table.Status.Publishing = ""
	}
	id := `bigint`
	if l.randomIDs {
		id = db.byDialect(`uuid`, `binary(16)`, `blob`)
	}
	db.exec(t, fmt.Sprintf(`create table aging (id %s primary key, status varchar(20), created %s, finished %[2]s)`,
		id, db.byDialect(`timestamp`, `datetime(6)`, `text`))+db.byDialect(` with (autovacuum_enabled = off)`, ``, ``))
	db.exec(t, `create index aging_index on aging (`+l.index+`)`)
	return &agingTable{agingLayout: l, database: db, t: t}
}

// insert adds n rows that are some days old and step seconds apart. Older rows get lower integer IDs.
func (a *agingTable) insert(n int, status string, days, step int) {
	a.t.Helper()
	id := fmt.Sprintf(`n + %d`, (100-days)*1_000_000+a.rows)
	if a.randomIDs {
		id = a.byDialect(`gen_random_uuid()`, `unhex(md5(`+id+`))`, `randomblob(16)`)
	}
	at := fmt.Sprintf(a.byDialect(`timestamp '%s' - n * %d * interval '1 second'`, `timestamp '%s' - interval (n * %d) second`, `datetime('%s', (-n * %d) || ' seconds')`),
		time.Now().UTC().AddDate(0, 0, -days).Format(time.DateTime)+".123456", step)
	a.exec(a.t, fmt.Sprintf(`insert into aging with recursive c (i) as (select 0 union all select i + 1 from c where i < 499)
		select %s, '%s', %s, %[3]s from (select c.i + 500 * d.i as n from c, c d where d.i * 500 < %[4]d) numbers where n < %[4]d`, id, status, at, n))
	a.rows += n
}

// readsOfQuickPass removes the expired rows, and returns the number of rows that the server has read.
func (a *agingTable) readsOfQuickPass(expired int) int {
	a.t.Helper()
	a.exec(a.t, a.byDialect(`vacuum analyze aging`, `analyze table aging`, ``))
	server := idleTable{database: a.database}
	if a.dialect == outrider.MySQL {
		c := a.cleaner(a.t, a.table)
		before := server.rowsRead(a.t)
		c.run(quickAfterWeek, expired)
		return server.rowsRead(a.t) - before
	}
	before := server.rowsRead(a.t)
	s := a.open(a.t, a.table)
	(&cleaner{SQLStore: s.(store.SQLStore), t: a.t}).run(quickAfterWeek, expired)
	noError(a.t, s.Close())
	return server.rowsRead(a.t) - before
}

func TestQuickPassReadsOnlyExpiredRows(t *testing.T) {
	t.Parallel()
	const expired = 2100
	servers := map[string]string{"Postgres": testdb.EnvPostgres, "MySQL": testdb.EnvMySQL}
	short := []string{"MySQL/tasks", "Postgres/sequence", "Postgres/UUIDs"}
	for _, name := range testkit.Form(short, append(short, "Postgres/tasks", "MySQL/sequence", "MySQL/UUIDs", "Postgres/time index", "MySQL/time index")) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kind, layout, _ := strings.Cut(name, "/")
			a := agingLayouts[layout].create(t, migrated(t, connectTo(t, servers[kind], testdb.New(t, servers[kind]))))
			a.insert(50, "FAILED", 20, 1)
			var reads []int
			for _, added := range testkit.Form([]int{5000, 15_000}, []int{20_000, 180_000}) {
				a.insert(added, "PUBLISHED", 1, 1)
				a.insert(expired, "PUBLISHED", 10, 1)
				reads = append(reads, a.readsOfQuickPass(expired))
			}
			t.Logf("read %v rows to delete %d", reads, expired)
			if reads[1] < expired || reads[1] > min(15*expired, reads[0]+2*expired) { // the entries of deleted rows can remain in the index
				t.Error("want at most 15 for each deleted row, and no more with a longer history")
			}
		})
	}
}

func TestQuickPassListsEachExpiredRowOnce(t *testing.T) {
	t.Parallel()
	onKinds(t, append([]string{"SQLite"}, serverKinds...), func(t *testing.T, db *database) {
		a := agingLayouts["UUIDs"].create(t, db)
		a.insert(5, "PUBLISHED", 30, 1)
		db.exec(t, `update aging set finished = current_timestamp`) // candidates that have not expired
		a.insert(4100, "PUBLISHED", 20, 0)                          // more than two pages with the same time
		a.insert(10, "PUBLISHED", 10, 1)
		a.insert(10, "DISCARDED", 30, 1)
		a.insert(5, "FAILED", 30, 1)
		c := db.cleaner(t, a.table)
		var rows []string
		c.pass(quickAfterWeek, func(s store.Segment) {
			if !slices.IsSorted(s.Rows) {
				t.Error("a segment is not in ID order")
			}
			rows = append(rows, s.Rows...)
		})
		if distinct := len(slices.Compact(slices.Sorted(slices.Values(rows)))); len(rows) != 4120 || distinct != 4120 {
			t.Errorf("listed %d rows, of which %d differ; want 4120", len(rows), distinct)
		}

		rest := quickAfterWeek
		page, err := c.Segments(t.Context(), rest)
		noError(t, err)
		if db.dialect != outrider.SQLite { // it has listed the rows by ID
			rest.After = page.Next
		}
		db.exec(t, `drop index aging_index`+db.byDialect(``, ` on aging`, ``))
		c.run(rest, 4120)
	}, "Postgres", "MariaDB")
}

// newCleaner returns a Cleaner that keeps the rows of a table for a week.
func (db *database) newCleaner(t *testing.T, table rowstore.Table, progress func(ops.Run)) *ops.Cleaner {
	t.Helper()
	c, err := ops.NewCleaner(db.cleaner(t, table).SQLStore, ops.Config{DB: db.DB, Dialect: db.dialect, Job: table.Name, Progress: progress,
		Logger: slog.New(slog.DiscardHandler), Policy: ops.Policy{Published: retentionWeek, Share: 1, MaxLatency: -1, MaxReplicationLag: -1}})
	noError(t, err)
	return c
}

// expectScheduledRun performs one scheduled run with a new Cleaner, and returns its last checkpoint.
func (a *agingTable) expectScheduledRun(deleted int64) (checkpoint string) {
	a.t.Helper()
	a.exec(a.t, `update outbox_cleanup_jobs set idle_at = 0`)
	ctx, cancel := context.WithTimeout(a.t.Context(), time.Minute)
	defer cancel()
	var last ops.Run
	a.newCleaner(a.t, a.table, func(r ops.Run) {
		last = r
		if r.Outcome != ops.Running {
			cancel()
			return
		}
		checkpoint = a.text(a.t, `select coalesce(delete_checkpoint, '') from outbox_cleanup_jobs`)
	}).Run(ctx)
	if last.StartedAt.UTC().Format("15:04") < "00:05" {
		a.t.Skip("the day may have changed during the test")
	}
	if last.Outcome != ops.Completed || last.Deleted != deleted {
		a.t.Fatalf("the run is %+v, want %d deleted rows", last, deleted)
	}
	return checkpoint
}

func TestFullPassRunsDailyAndManually(t *testing.T) {
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		db.migrateOps(t)
		a := agingLayouts["UUIDs"].create(t, db)
		insertUnindexed := func() {
			a.insert(1, "PUBLISHED", 10, 0)
			db.exec(t, `update aging set created = null`)
		}
		insertUnindexed()
		a.expectScheduledRun(1)

		insertUnindexed()
		a.insert(2100, "PUBLISHED", 10, 1)
		if checkpoint := a.expectScheduledRun(2100); checkpoint != "" {
			t.Errorf("a quick pass saved the checkpoint %q", checkpoint)
		}
		db.exec(t, `update outbox_cleanup_runs set started_at = started_at - 86400000000`)
		a.expectScheduledRun(1)

		insertUnindexed()
		db.exec(t, fmt.Sprintf(`update outbox_cleanup_jobs set delete_checkpoint = 'row:%x'`, "00000000-0000-4000-8000-000000000001"))
		a.expectScheduledRun(1)

		insertUnindexed()
		_, err := db.newCleaner(t, a.table, nil).RunOnce(t.Context(), ops.RunOptions{})
		noError(t, err)
		db.expectColumn(t, `select count(*) from aging`, "0")
	})
}
