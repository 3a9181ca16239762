package pgstore

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
)

// database has the connections and statements that all parts of a Store share.
type database struct {
	cfg    Config
	shared *connpool.Pool
	mode   pglogin.Mode // of all connections of a relay
	pool   *pglogin.Client

	sql         statements
	deliveryLog *deliverylog.Table

	joined atomic.Bool   // a relay has joined, so new connections must reach the same cluster
	oldTx  time.Duration // the age from which Status warns about a transaction
}

func openDatabase(ctx context.Context, cfg Config) (*database, error) {
	shared, mode, err := openPool(ctx, cfg)
	if err != nil {
		return nil, err
	}
	db := &database{cfg: cfg, shared: shared, mode: mode, deliveryLog: deliverylog.Stream(outrider.Postgres), oldTx: oldTransaction}
	db.pool = pglogin.NewClient(shared, connpool.ClassOf(ctx, connpool.Delivery), db.usage())
	if cfg.Inspect {
		err = db.inTx(ctx, func(tx pgx.Tx) error { return db.detect(ctx, tx) })
	} else {
		err = db.detect(ctx, db.pool)
	}
	if err != nil {
		db.pool.Close()
		return nil, err
	}
	return db, nil
}

func (db *database) usage() pglogin.Usage {
	if db.cfg.Inspect {
		return inspectUsage(db.cfg.streamPath())
	}
	return pglogin.Usage{Settings: sessionSettings(streamSettings, db.cfg.streamPath()), Prepare: func(ctx context.Context, conn *pgx.Conn) error {
		if err := renewPlans(ctx, conn); err != nil {
			return err
		}
		return db.checkConnection(ctx, conn)
	}}
}

// dedicated opens a connection that does not count toward Config.MaxConns. The caller must close it.
func (db *database) dedicated(ctx context.Context) (*pgx.Conn, error) {
	conn, err := db.pool.Acquire(connpool.As(ctx, connpool.Dedicated))
	if err != nil {
		return nil, err
	}
	return conn.Conn, nil
}

// detect checks the server, and selects the statements for the type of the payload column.
func (db *database) detect(ctx context.Context, q querier) error {
	var number, text string
	if err := q.QueryRow(ctx, `select current_setting('server_version_num'), current_setting('server_version')`).Scan(&number, &text); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	if err := checkVersion(number, text); err != nil {
		return err
	}
	var encoding string
	if err := q.QueryRow(ctx, `select current_setting('server_encoding')`).Scan(&encoding); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	if encoding != "UTF8" {
		return outrider.WithHint(fmt.Errorf("pgstore: the database encoding is %s, but UTF8 is required", encoding),
			"convert the database to UTF8, or put the outbox in a separate UTF8 database; other encodings cannot store every response from a destination")
	}
	var typ *string
	if err := q.QueryRow(ctx, `
		select (select format_type(atttypid, null) from pg_attribute
		        where attrelid = to_regclass('outbox_events') and attname = 'payload' and not attisdropped)`).Scan(&typ); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	if typ == nil {
		return db.cfg.errNoEvents()
	}
	db.sql = newStatements(*typ)
	return nil
}

// minVersion is the oldest tested version of PostgreSQL.
const minVersion = 140_000

// checkVersion decides by server_version_num, because packagers change the text of server_version.
func checkVersion(number, text string) error {
	n, err := strconv.Atoi(number)
	switch {
	case err != nil || n <= 0:
		return outrider.WithHint(fmt.Errorf("pgstore: cannot parse the server version %q (server_version_num %q)", text, number),
			"check that the server is PostgreSQL 14 or newer")
	case n < minVersion:
		return outrider.WithHint(fmt.Errorf("pgstore: PostgreSQL %s is too old", text), "upgrade to PostgreSQL 14 or newer")
	}
	return nil
}

// inTx runs f in a READ COMMITTED transaction.
func (db *database) inTx(ctx context.Context, f func(pgx.Tx) error) error {
	tx, err := db.pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return connectError(err)
	}
	defer tx.Rollback(context.WithoutCancel(ctx)) // does nothing after a commit
	if db.cfg.Inspect {
		if _, err := tx.Exec(ctx, localSettings(streamSettings, db.cfg.streamPath())); err != nil {
			return fmt.Errorf("pgstore: %w", err)
		}
	}
	if err := f(tx); err != nil {
		return err
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("pgstore: commit: %w", err)
	}
	return nil
}

// explain adds a hint to the error of a relay's call. It replaces the connections if their settings can be the cause.
func (db *database) explain(err *error) {
	if *err == nil {
		return
	}
	if ofSession(*err) {
		db.pool.Reset()
	}
	*err = Explain(*err)
}

// liftTransactionTimeout exempts the current transaction from a limit that exists from PostgreSQL 17.
const liftTransactionTimeout = `select set_config(name, '0', true) from pg_settings where name = 'transaction_timeout'; `

// planAge limits how long a connection keeps its plans. A table can outgrow them long before it is analyzed.
const planAge = 10 * time.Second

// renewPlans is called for a connection that is about to be used.
func renewPlans(ctx context.Context, c *pgx.Conn) (err error) {
	if pglogin.Pooled(c.PgConn()) {
		return nil // it keeps no plans
	}
	const key = "plans"
	data, now := c.PgConn().CustomData(), time.Now() //nolint:forbidigo // an age in this process
	made, known := data[key].(time.Time)
	if known && now.Sub(made) < planAge {
		return nil
	}
	data[key] = now
	if known { // otherwise it is new
		_, err = c.Exec(ctx, `discard plans`)
	}
	return err
}
