// Package mystream runs the stream engine of package logstore on MySQL and MariaDB. It provides the
// transactions, the locks that show which relays are running, and the poll for new events.
package mystream

import (
	"context"
	"database/sql"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/logstore"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

// Config configures an Outbox. All fields are required.
type Config struct {
	// Pool must be a result of mylogin.OpenClient.
	Pool     *sql.DB
	Errors   sqldb.Errors
	Pipeline sqldb.Pipeline
	// Send runs statements in one round trip. It returns the number of rows that each has matched.
	Send func(ctx context.Context, conn *sql.Conn, statements []string, args []any) ([]int64, error)
	// BusyPoll and IdlePoll are the shortest and the longest interval between polls.
	BusyPoll, IdlePoll time.Duration
	Logger             *slog.Logger
}

// Outbox is an outbox with the stream layout.
type Outbox struct {
	// Engine delivers and inspects the events.
	Engine *logstore.Store

	cfg     Config
	backend *backend
	order   *order
}

// resolveTimeout exceeds innodb_lock_wait_timeout of the connections.
const resolveTimeout = 15 * time.Second

// New returns an Outbox that owns the pool of cfg. It does not access the database.
func New(cfg Config) *Outbox {
	db := sqldb.New(cfg.Pool, outrider.MySQL, sqldb.Options{Errors: cfg.Errors, Pipeline: cfg.Pipeline})
	b := &backend{cfg: cfg, db: db, sequencer: myorder.New(db, myorder.Config{Logger: cfg.Logger}), opened: time.Now()}
	o := &Outbox{cfg: cfg, backend: b, order: &order{Sequencer: b.sequencer, found: make(chan struct{}, 1)}}
	o.Engine = logstore.New(b, logstore.Config{
		Name: "mystore", Dialect: outrider.MySQL, Order: o.order, Presence: namedLocks{db},
		Server: db.Server, ResolveTimeout: resolveTimeout, Logger: cfg.Logger,
	})
	return o
}

// Pool returns Config.Pool. It is for tests.
func (o *Outbox) Pool() *sql.DB { return o.cfg.Pool }

// Close closes all connections.
func (o *Outbox) Close() error {
	o.order.Close()
	return o.cfg.Pool.Close()
}

// Maintain implements store.Maintainer.
func (o *Outbox) Maintain(ctx context.Context) error {
	if err := o.backend.CheckSource(ctx); err != nil {
		return err
	}
	return o.Engine.TrimDeliveryRecords(ctx)
}
