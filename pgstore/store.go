// Package pgstore is the stream engine of PostgreSQL. Events are inserted and never updated.
// Progress is one position per lease and per blocked key, and only an event that is not delivered
// at once gets a delivery state row.
//
// IDs commit out of order, so a position is a snapshot: every event that is visible in it is
// settled. docs/internals/stream.md describes the algorithm, and lists the files by job.
package pgstore

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/store"
)

// Store is an outbox in a PostgreSQL database.
type Store struct {
	*database
	log       *eventLog
	retention *retention
}

var (
	_ store.SQLStore   = (*Store)(nil)
	_ store.Watcher    = (*Store)(nil)
	_ store.Maintainer = (*Store)(nil)
)

// Open connects to the database. Join checks the tables and privileges.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	db, err := openDatabase(ctx, cfg.withDefaults())
	if err != nil {
		return nil, err
	}
	return &Store{database: db, log: newEventLog(db), retention: &retention{db: db, dropWait: 200 * time.Millisecond}}, nil
}

// Capabilities implements store.Store.
func (s *Store) Capabilities() store.Capabilities {
	return store.Capabilities{FanOut: true, Sequences: true, LiveTakeOver: s.mode != pglogin.ModeTransaction}
}

// Close implements store.Store.
func (s *Store) Close() error {
	s.pool.Close()
	return nil
}
