// Package logstore is the stream engine of SQLite and MySQL.
//
// It needs one property of the database: events have integer positions, and no event ever appears
// at or below the highest position that a reader can see. Progress is then one position per lease
// and per blocked key, and only an event that is not delivered at once gets a delivery state row.
package logstore

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
)

// Config configures a Store.
type Config struct {
	// Name is the name of the public package. It is the prefix of error messages.
	Name    string
	Dialect outrider.Dialect
	// Presence is nil if only the expiry of its leases shows that a relay has stopped.
	Presence Presence
	// ResolveTimeout limits the wait for the result of an ambiguous commit that moves lanes.
	ResolveTimeout time.Duration
	// Guard is set on SQLite, and Order and Server on MySQL.
	Guard  FileGuard
	Order  Order
	Server *dbserver.Tracker
	Logger *slog.Logger
}

// Store is an outbox whose events are inserted and never updated.
type Store struct {
	*database
	members     members
	deliveryLog *deliverylog.Table
	leasePolls  atomic.Bool // see LeasePolls
	previews    atomic.Bool // see Previews
}

// New returns the Store of a database. The caller remains responsible for closing the database.
func New(backend Backend, cfg Config) *Store {
	db := newDatabase(backend, cfg)
	return &Store{database: db, members: members{db, cfg.Presence}, deliveryLog: deliverylog.Stream(cfg.Dialect)}
}
