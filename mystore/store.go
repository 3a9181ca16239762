// Package mystore provides the stores for MySQL 8.0 and MariaDB 10.6 or newer.
//
// Outrider's own table has one of two layouts, which applications write with the same INSERT:
//
//   - The row layout, which is the default, records delivery in each event's row and has one destination. Use [Open].
//   - The stream layout records a position for each destination, and needs the PROCESS privilege. Use [OpenStream].
//
// [OpenTable] opens an adopted table or a table of tasks. Package rowstore implements these and the row layout.
// docs/databases/mysql.md compares the layouts.
package mystore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/mylogin"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/secret"
)

// Config sets up a Store.
type Config struct {
	// DSN is a URL: mysql://user:password@host:3306/database. See ParseDSN. Needed.
	DSN string

	// DSNSource, if set, provides the current DSN for each new connection. Only its user,
	// password and TLS settings are used, and only if it names the same server and database
	// as DSN. Certificate files are read for each connection even without a DSNSource.
	DSNSource secret.Source

	// MaxConns limits the connections for claims, commits, polls and operators. There is one more for
	// renewals, one for each relay's lock, and one for the sequencer of the stream layout. Default: 8.
	MaxConns int

	// BusyPoll is the shortest interval between polls for new events. The interval
	// grows as events become less frequent. Default: 2 ms.
	BusyPoll time.Duration

	// IdlePoll is the longest interval. Default: 50 ms.
	IdlePoll time.Duration

	// Logger gets what people should know. Default: none.
	Logger *slog.Logger
}

// withDefaults leaves the defaults of the poll intervals and the logger to rowstore.Open.
func (c Config) withDefaults() (Config, error) {
	if c.DSN == "" {
		return c, errors.New("mystore: Config.DSN is required")
	}
	if c.MaxConns < 0 || c.BusyPoll < 0 || c.IdlePoll < 0 {
		return c, errors.New("mystore: Config.MaxConns, BusyPoll and IdlePoll cannot be negative")
	}
	if c.MaxConns == 0 {
		c.MaxConns = 8
	}
	return c, nil
}

// Store is an outbox of one destination. Its methods may be called from any
// goroutine.
type Store struct {
	*rowstore.Store
	pool *sql.DB
}

// events is the native table, as migrations make it.
var events = rowstore.Table{
	Name: "outbox_events", EventID: "event_id", AggregateType: "aggregate_type", AggregateID: "aggregate_id", Type: "event_type", Key: "order_key",
	Payload: "payload", ContentType: "content_type", Headers: "headers", CreatedAt: "created_at", AvailableAt: "available_at", PublishedAt: "done_at",
	Unit:   "us",
	Status: &rowstore.Status{Column: "state", Failed: "FAILED", Discarded: "DISCARDED"},
}

// Open connects to an outbox that has the row layout. For the stream layout, it returns an error
// that wraps migrate.ErrLayout; use OpenStream.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	s, err := open(ctx, cfg, migrate.Stream, rowstore.Config{Table: events, Prefix: "outbox_"})
	if err != nil {
		return nil, err
	}
	layout, err := migrate.ReadLayout(ctx, s.pool)
	if err == nil {
		err = layout.Require(migrate.RowLayout)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("mystore: %w", err), s.Close())
	}
	return s, nil
}

// OpenTable connects to a database with a table of events that somebody else has made,
// and with the tables of the set migrate.Rows.
func OpenTable(ctx context.Context, cfg Config, t rowstore.Table) (*Store, error) {
	return open(ctx, cfg, migrate.Set(t.Set()), rowstore.Config{Table: t})
}

func open(ctx context.Context, cfg Config, set migrate.Set, rc rowstore.Config) (_ *Store, err error) {
	cfg, err = cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	pool, err := connect(ctx, cfg)
	if err != nil {
		return nil, err
	}
	rc.Dialect, rc.Pool, rc.Aside, rc.Errors = outrider.MySQL, pool, pool, mylogin.Errors{}
	rc.Pipeline, rc.BusyPoll, rc.IdlePoll, rc.Logger = mylogin.Pipeline, cfg.BusyPoll, cfg.IdlePoll, cfg.Logger
	var s *rowstore.Store
	if err = check(ctx, pool, set); err == nil {
		s, err = rowstore.Open(ctx, rc)
	}
	if err != nil {
		return nil, errors.Join(err, pool.Close())
	}
	return &Store{s, pool}, nil
}

// check looks whether the server can serve, and the tables are as this program
// expects them.
func check(ctx context.Context, pool *sql.DB, set migrate.Set) error {
	if err := pool.PingContext(ctx); err != nil {
		return fmt.Errorf("mystore: connect: %w", Explain(err))
	}
	if err := migrate.Check(ctx, pool, migrate.Options{Dialect: outrider.MySQL, Set: set}); err != nil {
		return fmt.Errorf("mystore: %w", Explain(err))
	}
	return nil
}
