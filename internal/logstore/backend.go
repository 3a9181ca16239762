package logstore

import (
	"context"
	"database/sql"
	"time"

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
	Row(dest []any, query string, args ...any) error
	Rows(scan func(*sql.Rows) error, query string, args ...any) error
	// Now is the database's time at the start of the transaction, in microseconds since 1970.
	Now() int64
	// Conn is the connection on which the transaction is open.
	Conn() *sql.Conn
}

// Backend is the database of a Store.
type Backend interface {
	// Reader serves claims and operators. It can be used while a transaction is open.
	Reader() Reader
	// Control serves renewals, which must not wait for claims or operators.
	Control() Reader

	// Write runs f in a transaction. If the result of the commit is unknown, the error wraps
	// storekit.ErrAmbiguous.
	Write(ctx context.Context, f func(Tx) error) error
	// WriteControl is Write for renewals.
	WriteControl(ctx context.Context, f func(Tx) error) error

	// Now is the database's time in microseconds since 1970.
	Now(ctx context.Context) (int64, error)
	// Elapsed is a monotonic clock of this process.
	Elapsed() time.Duration

	// CheckSource returns an error if the database was replaced or its row IDs went backward.
	CheckSource(ctx context.Context) error
	// CheckIDs is the part of CheckSource that follows each read of new events.
	CheckIDs(ctx context.Context) error
	// CheckIdentity is the part of CheckSource that precedes each renewal.
	CheckIdentity() error
	// Observe records the event ID of a row that a lease has read.
	Observe(id int64, eventID string)

	// Storage returns the size of the outbox.
	Storage(ctx context.Context) (store.Storage, error)
	// Explain adds a hint to an error of the database. err may be nil.
	Explain(err error) error
	// IsLockConflict reports whether another transaction caused err.
	IsLockConflict(err error) bool
}

// Presence shows which relays are running. Each relay holds a lock that ends with its process.
type Presence interface {
	// Take acquires a relay's lock.
	Take(relay int64) (release func(), err error)
	// Free reports whether a relay's lock is known to be free.
	Free(relay int64) bool
	// Forget removes what is left of a relay's lock.
	Forget(relay int64)
}
