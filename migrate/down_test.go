package migrate_test

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
)

// An insert queues behind a lock request, so one that waited for the reader would never end.
func TestDownLetsInsertsPassALongReader(t *testing.T) {
	onStartupDBs(t, "postgres", func(s startupDB) {
		mustUp(s.T, s.db, s.tasks)
		reader, err := s.db.BeginTx(s.Context(), nil)
		if err != nil {
			s.Fatal(err)
		}
		defer reader.Rollback()
		if _, err := reader.ExecContext(s.Context(), "select from outbox_tasks"); err != nil {
			s.Fatal(err)
		}
		reverted := make(chan error, 1)
		go func() {
			to := s.tasks
			to.To = 2
			_, err := migrate.Down(s.Context(), s.db, to)
			reverted <- err
		}()
		testkit.Until(s.T, "the lock request", func() (waiting bool) {
			err := s.db.QueryRowContext(s.Context(), "select exists (select from pg_locks where relation = 'outbox_tasks'::regclass and not granted)").Scan(&waiting)
			return err == nil && waiting
		})
		mustExec(s.T, s.db, "insert into outbox_tasks (task_type) values ('T')")
		if err := reader.Commit(); err != nil {
			s.Fatal(err)
		}
		if err := <-reverted; err != nil {
			s.Error(err)
		}
	})
}
