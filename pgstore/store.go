// Package pgstore is the stream on PostgreSQL: events are inserted and never
// updated; what moves is a position per lease, and a small table of exceptions.
//
// A position cannot be an id, since ids commit out of order. It is a snapshot:
// everything visible in it is done. Candidates are the rows of transactions
// that were open in it or began after it; docs/internals/stream.md has the algorithm,
// and position.go its form in code.
package pgstore

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/store"
)

// Config configures a Store.
type Config struct {
	// DSN of the database or of a pooler. Needed. Through a transaction pooler, relays keep no
	// session state: a takeover waits for the lease to expire, and Doorbell has no effect.
	DSN string

	// TransactionMode makes relays work as behind a transaction pooler. Without it, Open and
	// OpenTable test whether connections share server processes.
	TransactionMode bool

	// DSNSource, if set, provides the current DSN for each new connection. Only its user,
	// password and TLS settings are used, and only if it names the same server and database
	// as DSN. Certificate files are read for each connection even without a DSNSource.
	DSNSource secret.Source

	// Schema is the schema of Outrider's tables, case-sensitive and without quotes. It does not
	// apply to the name of an adopted table. Default: the connection's search_path.
	Schema string

	// Inspect opens the store for people alone, as store.Inspector, Operator,
	// Retirer and Rebaser; Join is refused.
	Inspect bool

	// MaxConns bounds the connections that carry claims and commits. Each
	// session has one more for its renewals, and a doorbell one. 0: 6.
	MaxConns int

	// BusyPoll is the shortest interval between polls for new events. The interval
	// grows as events become less frequent. 0: 2 ms.
	BusyPoll time.Duration
	// IdlePoll is the longest interval. 0: 25 ms.
	IdlePoll time.Duration

	// Doorbell listens for the trigger that `outrider migrate doorbell on`
	// makes, and polls only as a safety net while idle.
	Doorbell bool

	// PartitionSize is how many ids a partition holds. 0: 10,000,000.
	PartitionSize int64

	// JournalRetention is for how long it is kept what was sent when and
	// where. 0: 7 days.
	JournalRetention time.Duration

	// Logger gets what operators should know. nil: slog.Default().
	Logger *slog.Logger
}

func (c Config) withDefaults() Config {
	if c.MaxConns == 0 {
		c.MaxConns = 6
	}
	if c.BusyPoll == 0 {
		c.BusyPoll = 2 * time.Millisecond
	}
	if c.IdlePoll == 0 {
		c.IdlePoll = 25 * time.Millisecond
	}
	if c.PartitionSize == 0 {
		c.PartitionSize = 10_000_000
	}
	if c.JournalRetention == 0 {
		c.JournalRetention = 7 * 24 * time.Hour
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return c
}

func (c Config) validate() error {
	switch {
	case c.DSN == "":
		return errors.New("pgstore: Config.DSN is empty")
	case c.MaxConns < 0, c.BusyPoll < 0, c.IdlePoll < 0, c.PartitionSize < 0:
		return errors.New("pgstore: Config.MaxConns, BusyPoll, IdlePoll and PartitionSize cannot be negative")
	case c.MaxConns == 1:
		return errors.New("pgstore: Config.MaxConns is 1; at least 2 are required because claims and commits run concurrently")
	}
	return c.checkSchema()
}

// Store is an outbox in a PostgreSQL database.
type Store struct {
	cfg   Config
	login *pglogin.Login
	pool  *pgxpool.Pool
	sql   statements
	rows  chan []row // spare ones, see takeBatch
	// parts is what partitions there were when none was missing.
	parts partitionsKnown
	// joined: a relay has, so the positions belong to the cluster that there was.
	joined atomic.Bool
	// oldTx is the age of transactions that are warned of.
	oldTx time.Duration
	reach int64 // see there
	// dropWait is how long the removal of a partition waits for its lock.
	dropWait time.Duration
	// contended is the end of the last partition that could not be locked. Retention
	// deletes rows below it, so that long transactions cannot postpone it forever.
	contended atomic.Int64

	deliveryLog *deliverylog.Table
	// mode applies to all connections of a relay.
	mode pglogin.Mode
}

var (
	_ store.Store      = (*Store)(nil)
	_ store.Watcher    = (*Store)(nil)
	_ store.Maintainer = (*Store)(nil)
)

// Open connects. What the database lacks is found at Join.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	pc, err := pgxpool.ParseConfig(cfg.DSN)
	if err != nil || pglogin.HasUnescapedPassword(cfg.DSN) {
		return nil, ErrDSN
	}
	pc.MaxConns = int32(cfg.MaxConns)
	pglogin.SetDefaults(pc.ConnConfig)
	login := pglogin.New(cfg.DSN, cfg.DSNSource)
	var mode pglogin.Mode
	if cfg.Inspect {
		// Statements are described inside their transaction, and none is kept.
		pc.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeDescribeExec
	} else {
		if mode, err = detectMode(ctx, cfg, login); err != nil {
			return nil, err
		}
		setSession(pc.ConnConfig, cfg, mode)
		pc.PrepareConn = renewPlans
	}
	s := &Store{cfg: cfg, rows: make(chan []row, 4), oldTx: oldTransaction, reach: reach, dropWait: 200 * time.Millisecond}
	s.deliveryLog = deliverylog.Stream(outrider.Postgres)
	s.login, s.mode = login, mode
	pc.AfterConnect = s.sameSource
	pool, err := login.OpenPool(ctx, pc)
	if err != nil {
		return nil, fmt.Errorf("pgstore: %w", err)
	}
	s.pool = pool
	if err := s.probe(ctx); err != nil {
		pool.Close()
		return nil, err
	}
	return s, nil
}

// liftTransactionTimeout exempts the current transaction from a limit that exists from PostgreSQL 17.
const liftTransactionTimeout = `select set_config(name, '0', true) from pg_settings where name = 'transaction_timeout'; `

// planAge is how old the plans of a connection become. They are made for tables of the size that
// those had then, and nobody tells of one that has grown but for who analyses it.
const planAge = 10 * time.Second

// renewPlans is called for a connection that is about to be used.
func renewPlans(ctx context.Context, c *pgx.Conn) (ok bool, err error) {
	if pglogin.Pooled(c.PgConn()) {
		return true, nil // it keeps no plans
	}
	const key = "plans"
	data, now := c.PgConn().CustomData(), time.Now() //nolint:forbidigo // an age in this process
	made, known := data[key].(time.Time)
	if known && now.Sub(made) < planAge {
		return true, nil
	}
	data[key] = now
	if known { // otherwise it is new
		_, err = c.Exec(ctx, `discard plans`)
	}
	return err == nil, nil // a broken one is replaced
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

// probe looks at the database and prepares the statements that fit it.
func (s *Store) probe(ctx context.Context) error {
	if s.cfg.Inspect {
		return s.inTx(ctx, func(tx pgx.Tx) error { return s.probeBy(ctx, tx) })
	}
	return s.probeBy(ctx, s.pool)
}

func (s *Store) probeBy(ctx context.Context, q querier) error {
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
		return s.cfg.errNoEvents()
	}
	s.sql = newStatements(*typ)
	return nil
}

// minVersion of PostgreSQL: 14 is the oldest that the tests and plans are for.
const minVersion = 140_000

// checkVersion refuses a server that is too old, by server_version_num. The
// text is for people alone: packagers write what they like into it. A number
// that is none is no PostgreSQL's, and nothing is known of what it would do.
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

// ErrDSN says that a DSN cannot be understood, without showing it.
var ErrDSN = outrider.WithHint(errors.New("pgstore: cannot parse the DSN"),
	"use postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters in the password percent-encoded (@ is %40)")

// randomLock is a number for an advisory lock that no two relays share.
func randomLock() int64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails: see crypto/rand
	return int64(binary.BigEndian.Uint64(b[:]) >> 1)
}
