package ops_test

import (
	"testing"

	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
)

func TestRetryByAggregateIDOfAdoptedTask(t *testing.T) {
	t.Parallel()
	for _, unordered := range []bool{false, true} {
		retryByAggregateID(t, unordered)
	}
}

func retryByAggregateID(t *testing.T, unordered bool) {
	t.Helper()
	f := openDatabase(t, "sqlite")
	f.migrate(migrate.Rows)
	f.exec(`create table jobs (id integer primary key, kind text, order_id text, payload text, status text, attempts integer default 0, claimed_at integer)`)
	f.exec(`insert into jobs (kind, order_id, status) values ('charge', '1', 'DONE'), ('charge', '1', 'FAILED'), ('mail', '1', 'DONE'),
		('charge', '2', 'FAILED'), ('charge', '2', 'DONE'), ('charge', '3', 'FAILED'), ('charge', '3', 'FAILED')`)
	s, err := sqlitestore.OpenTable(f.Context(), sqlitestore.Config{Path: f.dsn}, rowstore.Table{
		Name: "jobs", Type: "kind", AggregateID: "order_id", Payload: "payload", Unordered: unordered, Workers: true,
		Unit: "us", Attempts: "attempts", ClaimedAt: "claimed_at",
		Status: &rowstore.Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED"},
	})
	f.check(err)
	f.Cleanup(func() { f.check(s.Close()) })
	b := withoutWorker(f, "jobs", s)
	for key, row := range map[string]string{"1": "2", "3": "7"} {
		_, err := b.service.Retry(f.Context(), bulkRequester, ops.ChangeRequest{Key: key})
		f.check(err)
		equal(f, "the retried task of order "+key, b.task(row).State, "Queued")
	}
	_, err = b.service.Retry(f.Context(), bulkRequester, ops.ChangeRequest{Key: "2"})
	b.wantError(err, ops.ErrConflict, "4 (charge, followed by a newer task)")
	equal(f, "the tasks that remain FAILED", f.count(`jobs where status = 'FAILED'`), 2)
}
