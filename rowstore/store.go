// Package rowstore keeps an outbox in a table whose rows carry their state: the native
// one of MySQL, and any that a team has already, on PostgreSQL, MySQL or SQLite.
//
// Outside of PostgreSQL's own snapshots nobody can say which transactions a reader has
// not seen, and of a table that others have made there is no position at all: any would
// pass over what commits late. So what is to be sent is looked for from the first pending
// row on, each time, and what is in hand is told apart in memory. What more there is to be
// said of few rows, that they failed or wait, is in tables of the outbox's own, which the
// relays read with each claim: an operator's decision holds from then on.
//
// Drivers open it: see pgstore.OpenTable, mystore.OpenTable and sqlitestore.OpenTable.
package rowstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/deliverylog"
	"github.com/outrider-dev/outrider/store"
)

// Config sets up a Store.
type Config struct {
	// Dialect of the database. Needed.
	Dialect outrider.Dialect

	// Pool is for claims, commits and people, Aside for renewals and the watch, which wait
	// for none of those and keeps a connection for each relay: it has no bound. Their
	// sessions read what is committed. Both are closed with the Store. Needed.
	Pool, Aside *sql.DB

	// Errors understands those of the driver. Needed.
	Errors Errors

	// InspectSetup, if set, opens the Store for operator commands through connections
	// that keep no session state. Every query then runs in a transaction that starts
	// with these statements, and Join and Tasks are refused.
	InspectSetup string

	// Presence tells whether relays live where the database cannot. nil: leases run out.
	Presence Presence

	// Moved reports that the pools lead to another database by now than others do, as when
	// a file was replaced: leases there are nobody's. nil: that cannot be.
	Moved func() error

	// Prefix of the names of the outbox's own tables. Default: outbox_row_, as migrations
	// of the set Rows make them.
	Prefix string

	// Table is the one with the events. Needed.
	Table Table

	// BusyPoll is how often the database is asked whether anything has been committed,
	// while there is. Default: 2 ms.
	BusyPoll time.Duration

	// IdlePoll is how far that interval grows as events become less frequent. Default: 50 ms.
	IdlePoll time.Duration

	// Logger gets what people should know. Default: none.
	Logger *slog.Logger
}

// Presence tells of processes, for databases that do not know their own connections.
type Presence interface {
	// Take shows that a relay lives, until release or the end of its process.
	Take(relay int64) (release func(), err error)
	// Gone reports whether one has ended without leaving, once. false: it lives, or nobody
	// can tell.
	Gone(relay int64) bool
	// Forget is called when one has left.
	Forget(relay int64)
}

func (c Config) withDefaults() (Config, error) {
	if c.Pool == nil || c.Aside == nil || c.Errors == nil || dialects[c.Dialect] == nil {
		return c, errors.New("rowstore: Config.Dialect, Pool, Aside and Errors are required")
	}
	if c.BusyPoll < 0 || c.IdlePoll < 0 {
		return c, errors.New("rowstore: Config.BusyPoll and IdlePoll cannot be negative")
	}
	if c.Prefix == "" {
		c.Prefix = cmp.Or(c.Table.prefix, adoptedPrefix)
	}
	if c.BusyPoll == 0 {
		c.BusyPoll = 2 * time.Millisecond
	}
	if c.IdlePoll == 0 {
		c.IdlePoll = max(50*time.Millisecond, c.BusyPoll)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c, nil
}

// Store is an outbox of one destination. Its methods may be called from any
// goroutine.
type Store struct {
	cfg    Config
	events *events
	*db        // for claims, commits and people
	aside  *db // for renewals and the watch
	work   work
	more   atomic.Bool // than the last claim could hold

	// maintaining serializes Maintain, which each relay of this Store calls. It guards the next four fields.
	maintaining sync.Mutex

	noted   string        // how far notes of delivered rows have been looked at
	swept   place         // the last flag that sweepOverrides checked
	freed   time.Time     // when rows that are stuck were looked for last
	freeing time.Duration // and how long that took

	keys atomic.Pointer[tableKeys] // cached for retention

	deliveryLog *deliverylog.Table

	reuseReported    bool // guarded by maintaining
	backwardReported atomic.Bool

	firstRows firstRowsCache
	resends   atomic.Int64 // commits that left a changed row pending, which Watch cannot see in the table

	// beside is filled by transactions that may wait for others to end, which need
	// connections for that: they have no more than half of them, and none where there is one
	// writer at a time.
	beside chan struct{}
}

var (
	_ store.Store      = (*Store)(nil)
	_ store.Watcher    = (*Store)(nil)
	_ store.Maintainer = (*Store)(nil)
	_ store.Inspector  = (*Store)(nil)
	_ store.Operator   = (*Store)(nil)
	_ store.Merger     = (*session)(nil)
)

// Open looks at the table and makes a Store of it. With an error, the pools are the
// caller's to close.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	d := dialects[cfg.Dialect]
	var turn chan struct{}
	if cfg.Dialect == outrider.SQLite {
		turn = make(chan struct{}, 1)
	}
	newDB := func(pool *sql.DB) *db {
		return &db{pool: pool, dialect: d, prefix: cfg.Prefix, errs: cfg.Errors, turn: turn,
			pools: []*sql.DB{cfg.Pool, cfg.Aside}, inspectSetup: cfg.InspectSetup}
	}
	s := &Store{cfg: cfg, db: newDB(cfg.Pool), aside: newDB(cfg.Aside)}
	if n := cfg.Pool.Stats().MaxOpenConnections; turn == nil {
		s.beside = make(chan struct{}, n/2)
	}
	if s.events, err = s.compile(ctx, cfg.Table); err != nil {
		return nil, err
	}
	s.deliveryLog = s.newDeliveryLog()
	if cfg.Dialect == outrider.Postgres {
		s.guard = &rowSecurityGuard{store: s}
	}
	if err := s.guard.check(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Check looks whether a table is as it is said to be, as Open does.
func Check(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table) error {
	d := &db{pool: pool, dialect: dialects[kind], errs: plainErrors{}}
	_, err := d.compile(ctx, t)
	return err
}

// plainErrors understands none.
type plainErrors struct{}

func (plainErrors) Answered(error) bool     { return false }
func (plainErrors) InTheWay(error) bool     { return false }
func (plainErrors) Explain(err error) error { return err }

// Capabilities implements store.Store. The end of an owner's connection is seen
// where both are connected to the same server.
func (s *Store) Capabilities() store.Capabilities {
	return store.Capabilities{LiveTakeOver: s.hold != "" || s.cfg.Presence != nil}
}

// Close implements store.Store.
func (s *Store) Close() error {
	if err := errors.Join(s.pool.Close(), s.aside.pool.Close()); err != nil {
		return fmt.Errorf("rowstore: close: %w", err)
	}
	return nil
}
