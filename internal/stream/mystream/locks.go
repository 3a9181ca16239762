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
	if err := l.refresh(ctx); err != nil {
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

var _ logstore.SessionLock = (*namedLock)(nil)

func (l *namedLock) Read(ctx context.Context, f func(logstore.Reader) (bool, error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.released {
		return errors.New("the session is closed")
	}
	from := reader{read: func(ctx context.Context, query func(*sqldb.Tx) error) error { return query(l.db.On(ctx, l.conn)) }}
	if l.conn != nil && sqldb.Reusable(ctx, l.conn) {
		if locked, err := f(from); locked && err == nil {
			return nil
		}
	}
	if err := l.refresh(ctx); err != nil {
		return err
	}
	_, err := f(from)
	return err
}

// refresh reconnects if the connection has failed, or if its server is no longer the primary.
func (l *namedLock) refresh(ctx context.Context) (err error) {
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
	return l.conn.QueryRowContext(ctx, `select `+l.expression()).Scan(&locked)
}

// expression takes the lock unless the connection has it.
func (l *namedLock) expression() string {
	return `if(is_used_lock('` + l.name + `') = connection_id(), 1, get_lock('` + l.name + `', 0))`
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
