package pgstore

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/store"
)

// Kill ends a session's own connection without Leave, as the death of its
// process does.
func Kill(s store.Session) {
	ses := s.(*session)
	ses.connMu.Lock()
	defer ses.connMu.Unlock()
	ses.left = true
	if ses.conn != nil {
		_ = ses.conn.Close(context.Background())
	}
}

// DSN is the one that the store was opened with.
func DSN(s *Store) string { return s.cfg.DSN }

// Occupy takes all connections of a store's pool until free.
func Occupy(t testing.TB, s *Store) (free func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var all []*pglogin.Conn
	for range s.cfg.MaxConns {
		c, err := s.pool.Acquire(ctx)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, c)
	}
	return sync.OnceFunc(func() {
		for _, c := range all {
			c.Release()
		}
	})
}

// KnowsDead reports whether a session has seen that another relay is gone.
func KnowsDead(s store.Session) bool {
	ses := s.(*session)
	ses.connMu.Lock()
	defer ses.connMu.Unlock()
	return len(ses.disconnected) > 0
}

// WarnOf sets the age of transactions from which on they are warned of.
func WarnOf(s *Store, age time.Duration) { s.oldTx = age }

// CheckVersion is what Open asks of a server's version.
var CheckVersion = checkVersion

// WalkOnly has windows fail that are not read along the primary key.
func WalkOnly(s *Store) { s.sql.older = `select 'looked up page by page'::bigint` }

// HotBounds sets the sizes up to which tables may grow that are written again
// and again, until the test ends, and gives all of them.
func HotBounds(t testing.TB, bounds map[string]int64) map[string]int64 {
	t.Helper()
	all := map[string]int64{}
	for i := range hot {
		if n, ok := bounds[hot[i].table]; ok {
			was := hot[i].bytes
			hot[i].bytes = n
			t.Cleanup(func() { hot[i].bytes = was })
		}
		all[hot[i].table] = hot[i].bytes
	}
	return all
}

// Setting is what a new connection of the store's pool has a parameter set to.
func Setting(ctx context.Context, s *Store, name string) (value string, err error) {
	s.pool.Reset()
	err = s.pool.QueryRow(ctx, `select current_setting($1)`, name).Scan(&value)
	return value, err
}

// SetMergeDeadline sets the time until which leases that are to be merged wait for each other.
func SetMergeDeadline(s store.Session, deadline time.Time) {
	ses := s.(*session)
	for _, l := range ses.leases.All() {
		l.mu.Lock()
		l.pos.stopUntil = deadline
		l.mu.Unlock()
	}
}

// Reach sets how many rows one statement goes over.
func Reach(s *Store, rows int64) { s.log.scanLimit = rows }

// RunAhead has a session's leases stand at a transaction that is still to come, as they do
// when the server's files of before are put back under an idle relay.
func RunAhead(s store.Session, by uint64) {
	ses := s.(*session)
	for _, l := range ses.leases.All() {
		l.mu.Lock()
		xid := l.pos.read.base.xmax + by
		l.pos.read.base = snapshot{text: fmt.Sprintf("%d:%d:", xid, xid), xmin: xid, xmax: xid}
		l.pos.done.base = l.pos.read.base
		l.mu.Unlock()
	}
}

// DropWait sets how long the removal of a partition waits for its lock.
func DropWait(s *Store, d time.Duration) { s.retention.dropWait = d }
