package ops_test

import (
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

func (f *fixture) openTasks() (s store.SQLStore) {
	f.Helper()
	f.migrate(migrate.Tasks)
	var err error
	switch f.dialect {
	case outrider.Postgres:
		s, err = pgstore.OpenTable(f.Context(), pgstore.Config{DSN: f.dsn}, rowstore.OutboxTasks)
	case outrider.MySQL:
		s, err = mystore.OpenTable(f.Context(), mystore.Config{DSN: f.dsn}, rowstore.OutboxTasks)
	case outrider.SQLite:
		s, err = sqlitestore.OpenTable(f.Context(), sqlitestore.Config{Path: f.dsn}, rowstore.OutboxTasks)
	}
	f.check(err)
	f.Cleanup(func() { _ = s.Close() })
	return s
}

func (f *fixture) addOldTasks(status string, n int) {
	f.Helper()
	created, done := `'2020-01-01 00:00:00'`, `1577836800000000`
	switch f.dialect {
	case outrider.Postgres:
		done = created
	case outrider.SQLite:
		created = done
	}
	row := `,('mail', '` + status + `', ` + created + `, ` + done + `)`
	f.exec(`insert into outbox_tasks (task_type, status, created_at, done_at) values ` + strings.Repeat(row, n)[1:])
}

func TestRunResumesAtCheckpointAfterCrash(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const page = 2000 // rows that rowstore examines at a time
		tasks := f.openTasks()
		f.addOldTasks("FAILED", page)
		f.addOldTasks("DONE", 3*batch)
		crash := func() {
			exit := func() error { runtime.Goexit(); return nil } // the run is never finished
			c := f.cleaner(hookedStore{tasks, at("committed", 1, exit)}, ops.Config{})
			var wg sync.WaitGroup
			wg.Go(func() { _, _ = c.RunOnce(f.Context(), ops.RunOptions{}) })
			wg.Wait()
			f.expireLease()
		}
		crash()
		c := f.cleaner(tasks, ops.Config{})
		stop := f.background(c.Run)
		testkit.Until(f, "the run completes", func() bool { return f.history(c)[0].Outcome == ops.Completed })
		stop()
		r := f.history(c)[0]
		equal(f, "resumed", r.Resumed, true)
		equal(f, "deleted", r.Deleted, 2*batch)
		equal(f, "FAILED tasks examined again", r.Needed, 0)

		// A manual run also covers the rows before the checkpoint.
		f.addOldTasks("DONE", 2*batch)
		crash()
		f.exec(`update outbox_tasks set status = 'DONE' where id = 1`)
		r = f.run(c, nil)
		equal(f, "deleted", r.Deleted, batch+1)
		equal(f, "needed", r.Needed, page-1)
		equal(f, "tasks", f.count("outbox_tasks"), page-1)
	})
}

func TestEventsAreArchivedToTable(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.publish()
		f.db.SetMaxOpenConns(1)
		a, err := archive.NewTable(f.db, f.dialect, "orders")
		f.check(err)
		equal(f, "deleted", f.run(f.cleaner(f.store, ops.Config{Policy: ops.Policy{Archive: a}}), nil).Deleted, expired)
		equal(f, "archives", f.count("outbox_archives"), 1)
		equal(f, "archived events", f.count("outbox_archive_events"), expired)
		_, err = migrate.Down(f.Context(), f.db, migrate.Options{Dialect: f.dialect, Set: migrate.Ops})
		equal(f, "Down is refused", errors.Is(err, migrate.ErrPending), true)
	})
}

func TestPartitionIsArchivedOnceAndDropped(t *testing.T) {
	t.Parallel()
	f := open(t, outrider.Postgres, testdb.Postgres(t))
	f.exec(`alter table outbox_events detach partition outbox_events_p0;
		alter table outbox_events attach partition outbox_events_p0 for values from (minvalue) to (1501);
		create table outbox_events_p1 partition of outbox_events for values from (1501) to (maxvalue)`)
	f.enqueue(1500)
	f.publish()
	dir := t.TempDir()
	operator := f.archiving(dir, noHook)
	// The reader itself pauses at its first event. It runs ahead of the archive, so a pause there could follow its last check.
	pause := func() error { return operator.Pause(t.Context(), "", "") }
	equal(f, "archived despite a pause", f.run(f.archiving(dir, at("omit", 1, pause)), ops.ErrPaused).Archived, 0)
	f.check(operator.Resume(t.Context()))

	r := f.run(f.archiving(dir, at("drop", 1, func() error { return store.ErrSegmentChanged })), nil)
	equal(f, "partitions", r.Partitions, 1)
	equal(f, "archived", r.Archived, 1500+expired)
	equal(f, "events", f.count("outbox_events"), 0)
	f.requireNoLoss(dir, "end")
}

func TestFailingDeletionIsNotArchivedAgain(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.publish()
		dir := f.TempDir()
		for range 3 {
			f.run(f.archiving(dir, at("drop", 1, inject)), errInjected)
		}
		_, files := f.verified(dir)
		equal(f, "archives", files, 1)

		f.run(f.archiving(dir, at("create", 1, inject)), ops.ErrArchive)
		equal(f, "events after a successful trial", f.count("outbox_events"), expired)
		equal(f, "deleted", f.run(f.archiving(dir, noHook), nil).Deleted, expired)
		f.requireNoLoss(dir, "end")
	})
}

func TestEditedPayloadIsErasedWithItsEvent(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_events")
		b.addFailed(2, 2)
		edit := func(where string) ops.PreviewRequest {
			return ops.PreviewRequest{Verb: ops.VerbEdit, Where: where, Payload: []byte(`"fixed"`)}
		}
		sent, waiting := b.perform(edit("id:1"), 1), b.start(edit("id:2"), ops.StartRequest{})
		c := f.cleaner(f.store, ops.Config{Policy: ops.Policy{Published: time.Hour, Payloads: time.Second}})
		testkit.Until(f, "the payload is erased", func() bool { return f.run(c, nil).Erased == 1 })

		_, err := b.service.OperationPayload(f.Context(), ops.OperationRequest{ID: sent.ID})
		b.wantError(err, ops.ErrNotFound, "no payload")
		kept, err := b.service.OperationPayload(f.Context(), waiting)
		f.check(err)
		equal(f, "edit of a FAILED event", string(kept.Payload), `"fixed"`)
	})
}
