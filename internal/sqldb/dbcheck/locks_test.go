package dbcheck

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// blockStatement starts a statement, and returns when it has waited for a lock for some seconds.
// The statement ends with the test.
func blockStatement(t *testing.T, dsn, statement string, seconds int) {
	t.Helper()
	db, observer := session(t, "mysql", dsn), session(t, "mysql", dsn)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _, _ = db.ExecContext(ctx, statement) }) // it is canceled
	t.Cleanup(func() { cancel(); running.Wait() })
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		err := observer.QueryRow(`select id from information_schema.processlist
			where db = database() and info = ? and state like 'Waiting for %lock' and time >= ?`, statement, seconds).Scan(new(int64))
		if err == nil {
			return
		}
		if !errors.Is(err, sql.ErrNoRows) || time.Now().After(deadline) {
			t.Fatalf("%s does not wait: %v", statement, err)
		}
	}
}

// A GRANT can make other statements on MySQL wait briefly for the cache of privileges. The lock on a
// function stands in for that one, because a test can hold it.
func TestMySQLReportsOnlyLocksOnTables(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, testdb.EnvMySQL, testdb.EnvMariaDB) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			dsn := testdb.MySQLDriverDSN(t, testdb.New(t, server))
			s := Server{Dialect: outrider.MySQL, DB: session(t, "mysql", dsn, "create table outbox_a (n int)", "create table outbox_b (n int)",
				"create function answer() returns int deterministic return 1")}

			session(t, "mysql", dsn, "begin", "select answer()")
			blockStatement(t, dsn, "drop function answer", 0)
			blockStatement(t, dsn, "select answer() from outbox_a", 2)
			if err := s.CheckLocks(t.Context(), "outbox_events"); err != nil {
				t.Fatalf("no table is locked, but got: %v", err)
			}

			session(t, "mysql", dsn, "lock tables outbox_b write")
			blockStatement(t, dsn, "select * from outbox_b", 2)
			err := s.CheckLocks(t.Context(), "outbox_events")
			if lock, ok := errors.AsType[*Obstacle](err); !ok || !lock.BlocksReads {
				t.Fatalf("want a lock that blocks reads, got: %v", err)
			}
		})
	}
}
