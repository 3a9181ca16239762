package mystream

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/stream/logstore"
)

// namedLocks implements logstore.Presence with GET_LOCK. The engine tests these locks in SQL.
type namedLocks struct{ db *sqldb.DB }

func (n namedLocks) Take(ctx context.Context, relay int64) (logstore.Lock, error) {
	l := &namedLock{db: n.db, name: logstore.MySQLLockPrefix + strconv.FormatInt(relay, 10)}
	if err := l.Refresh(ctx); err != nil {
		return nil, fmt.Errorf("mystore: take the relay's lock: %w", n.db.Explain(err))
	}
	return l, nil
}

func (namedLocks) Free(int64) bool { return false }
func (namedLocks) Forget(int64)    {}

// namedLock is a lock on a connection of its own.
type namedLock struct {
	db   *sqldb.DB
	name string

	mu       sync.Mutex
	conn     *sql.Conn
	released bool
}

// Refresh reconnects if the connection has failed, or if its server is no longer the primary.
func (l *namedLock) Refresh(ctx context.Context) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.released {
		return errors.New("the session is closed")
	}
	if l.conn != nil {
		if sqldb.Reusable(ctx, l.conn) && l.lock(ctx) == nil {
			return nil
		}
		l.disconnect()
	}
	if l.conn, err = l.db.Pool.Conn(connpool.As(ctx, connpool.Dedicated)); err != nil {
		return err
	}
	if err = l.lock(ctx); err != nil {
		l.disconnect()
	}
	return err
}

// lock ignores whether it got the lock. GET_LOCK fails until the server notices that the previous
// connection has ended, and until then other relays see the lock as taken.
func (l *namedLock) lock(ctx context.Context) error {
	var locked sql.NullInt64
	return l.conn.QueryRowContext(ctx, `select if(is_used_lock(?) = connection_id(), 1, get_lock(?, 0))`, l.name, l.name).Scan(&locked)
}

func (l *namedLock) Release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.released = true
	l.disconnect()
}

// disconnect closes the connection, which would keep the lock if it returned to the pool.
func (l *namedLock) disconnect() {
	if l.conn != nil {
		sqldb.DiscardConn(l.conn)
		l.conn = nil
	}
}
