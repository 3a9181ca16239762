package logstore

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/store"
)

// Reader runs queries outside any transaction.
type Reader interface {
	// Query calls scan for each row, until scan returns false or an error.
	Query(ctx context.Context, scan func(*sql.Rows) (more bool, err error), query string, args ...any) error
	// Row runs a query that returns one row.
	Row(ctx context.Context, dest []any, query string, args ...any) error
}

// Tx is a write transaction.
type Tx interface {
	// Exec runs a statement and returns the number of rows that it matched.
	Exec(query string, args ...any) (int64, error)
	// Queue is Exec for a statement whose result is not needed. The statement can be sent together
	// with later ones, and its error is then returned by a later call or by the commit.
	Queue(query string, args ...any) error
	// Require is Queue, but fails with store.ErrFenced unless the statement matches one row.
	Require(query string, args ...any) error
	Row(dest []any, query string, args ...any) error
	Rows(scan func(*sql.Rows) error, query string, args ...any) error
	// Now returns the database's time in microseconds since 1970.
	Now() (int64, error)
	// Conn returns the connection on which the transaction is open.
	Conn() *sql.Conn
}

// Backend is the database of a Store.
type Backend interface {
	// Reader serves claims and operators. On SQLite, it is also used while a transaction is open.
	Reader() Reader
	// Control serves the renewals of a relay without a SessionLock. They must not wait for claims or operators.
	Control() Reader

	// Write runs f in a transaction, and can repeat it after a rollback. If the result of the commit
	// is unknown, the error wraps storekit.ErrAmbiguous.
	Write(ctx context.Context, f func(Tx) error) error
	// WriteControl is Write for renewals.
	WriteControl(ctx context.Context, f func(Tx) error) error

	// Now returns the database's time in microseconds since 1970.
	Now(ctx context.Context) (int64, error)
	// Elapsed is a monotonic clock of this process.
	Elapsed() time.Duration

	// CheckSource returns an error if the database was replaced or its row IDs went backward.
	CheckSource(ctx context.Context) error
	// Storage returns the size of the outbox.
	Storage(ctx context.Context) (store.Storage, error)
	// Explain adds a hint to an error of the database. err may be nil.
	Explain(err error) error
	// IsLockConflict reports whether another transaction caused err.
	IsLockConflict(err error) bool
}

// FileGuard has the parts of Backend.CheckSource that SQLite needs during delivery.
type FileGuard interface {
	// CheckFile returns an error if the file was replaced. It precedes each renewal.
	CheckFile() error
	// CheckIDs returns an error if the row IDs went backward. It follows each read of new events.
	CheckIDs(ctx context.Context) error
	// Observe records the event ID of a row that a lease has read.
	Observe(id int64, eventID string)
}

// Order assigns the positions of MySQL's events.
type Order interface {
	// View returns the latest state that this process knows.
	View() myorder.View
	// Advance gives every committed event a position, and returns the last position.
	Advance(ctx context.Context) (int64, error)
	// Refresh is Advance for a lease that has read all of View. While the order is watched, it can
	// leave events for the watcher to announce.
	Refresh(ctx context.Context) (myorder.View, error)
	// PollWith gives positions to one batch of events, and passes their content to prefetch.
	PollWith(ctx context.Context, prefetch myorder.Prefetch) (myorder.Progress, error)
	// Watched reports whether a watcher advances the order and notifies the relay.
	Watched() bool
}

// Presence shows which relays are running. Each relay holds a lock that ends with its process.
type Presence interface {
	// Take acquires a relay's lock.
	Take(ctx context.Context, relay int64) (Lock, error)
	// Free reports whether a relay's lock is known to be free, where SQL cannot find that out.
	Free(relay int64) bool
	// Forget removes what is left of a relay's lock.
	Forget(relay int64)
}

// Lock is the lock of a running relay.
type Lock interface {
	Release()
}

// SessionLock is a Lock that a database connection holds.
type SessionLock interface {
	Lock
	// Read calls f with that connection. If f fails or does not find the lock, Read takes the lock
	// again and repeats f once.
	Read(ctx context.Context, f func(Reader) (locked bool, err error)) error
}
